package lock

import (
	"encoding/json"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// AnnotationLiveWrites lists when the latest live restores wrote their keys, as a JSON array.
const AnnotationLiveWrites = "cozy-etcd.io/live-writes"

// maxLiveWrites bounds the list. The oldest entry is dropped first.
const maxLiveWrites = 50

// LiveWrite is the period in which a live restore wrote keys into a running etcd. A change log records these writes
// like any others, so a recovery target within the period is a half-restored state.
type LiveWrite struct {
	// ControlPlane is namespace/name, or empty for all control planes.
	ControlPlane string      `json:"controlPlane,omitempty"`
	From         metav1.Time `json:"from"`
	// After is a revision from before the first write, or 0. It is exact, while From may be a second early.
	After int64 `json:"after,omitempty"`
	// Until is zero if the write did not finish.
	Until metav1.Time `json:"until,omitzero"`
	// Part is a digest of the selection of a partial restore, or empty for a full restore. A partial restore completes
	// only what a restore of the same selection left unfinished.
	Part string `json:"part,omitempty"`
}

// writeMargin extends a period. Until is stored without fractions of a second, and a change log receives the last write
// with a delay.
const writeMargin = 2 * time.Second

// RecordWrite adds a period. The caller must save the lock.
func (l *Lock) RecordWrite(w LiveWrite) {
	l.Writes = append(l.Writes, w)
	l.Writes = l.Writes[max(0, len(l.Writes)-maxLiveWrites):]
}

// WriteAfter returns the latest live restore that began to write after exactly this revision. A restore of that revision
// undoes it. The receiver may be nil.
func (l *Lock) WriteAfter(revision int64) (_ LiveWrite, found bool) {
	if l == nil || revision == 0 {
		return LiveWrite{}, false
	}
	for _, w := range slices.Backward(l.Writes) {
		if w.After == revision {
			return w, true
		}
	}
	return LiveWrite{}, false
}

// WithWrites returns a lock that is only good for HalfWritten. It also has the periods of another tool's restores,
// which a change log shows between the times since and at. The lock's clock and the log's may differ.
func (l *Lock) WithWrites(others []LiveWrite, since, at time.Time) *Lock {
	writes := slices.Clone(l.Writes)
	for _, w := range others {
		if w.From.After(at) {
			w.From = metav1.NewTime(at)
		}
		if w.From.Time.Before(since) {
			w.From = metav1.NewTime(since)
		}
		position := slices.IndexFunc(writes, func(later LiveWrite) bool { return later.From.After(w.From.Time) })
		if position < 0 {
			position = len(writes)
		}
		writes = slices.Insert(writes, position, w)
	}
	return &Lock{Writes: writes}
}

// HalfWritten reports whether a control plane was half restored at the time at, when etcd had the given revision. Only
// the live restores that began between since and then count. It relies on l.Writes being oldest first, because a later
// restore can complete an earlier one.
func (l *Lock) HalfWritten(controlPlane string, since, at time.Time, revision int64) bool {
	halfRestored := false
	// unfinishedPart is the Part that all unfinished writes share. If it is empty, only a full restore completes them.
	unfinishedPart := ""
	for i, w := range l.Writes {
		inPeriod := !w.From.Time.Before(since) && !w.From.After(at) && revision > w.After
		coversControlPlane := w.ControlPlane == "" || w.ControlPlane == controlPlane
		if !inPeriod || !coversControlPlane {
			continue
		}

		if !w.finishedBy(at, revision, l.Writes[i+1:]) {
			if !halfRestored {
				halfRestored = true
				unfinishedPart = w.Part
			} else if unfinishedPart != w.Part {
				unfinishedPart = ""
			}
			continue
		}

		completesEarlierWrites := w.Part == "" || w.Part == unfinishedPart
		if completesEarlierWrites {
			halfRestored = false
			unfinishedPart = ""
		}
	}
	return halfRestored
}

// finishedBy reports whether the write had finished at a time and a revision. The time cannot tell if no client wrote
// afterwards, because the last revision is then the write's own. But restores take turns, so the write had finished by
// the revision at which a later one began.
func (w LiveWrite) finishedBy(at time.Time, revision int64, later []LiveWrite) bool {
	if w.Until.IsZero() {
		return false
	}
	// A lower revision than this write's belongs to an etcd that was recreated empty.
	beganByRevision := func(next LiveWrite) bool { return max(w.After, 1) <= next.After && next.After <= revision }
	return !at.Before(w.Until.Add(writeMargin)) || slices.ContainsFunc(later, beganByRevision)
}

// decodeWrites treats an invalid annotation as empty.
func decodeWrites(annotation string) []LiveWrite {
	var writes []LiveWrite
	if json.Unmarshal([]byte(annotation), &writes) != nil {
		return nil
	}
	return writes
}

func encodeWrites(writes []LiveWrite) string {
	if len(writes) == 0 {
		return ""
	}
	raw, err := json.Marshal(writes)
	if err != nil {
		return ""
	}
	return string(raw)
}
