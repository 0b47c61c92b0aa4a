// Package changelogstate holds what the controller, the writer, restores and the plugin share about change logs. That is one
// ConfigMap for each logged etcd and the signing keys, all in the controller's namespace, and an annotation on each
// base.
//
// The package uses these terms:
//
//   - A log is one unbroken run of an etcd's revisions, which the writer stores in S3 as segments. At most one log of
//     an etcd is open, which means that it is still being written. All others have ended.
//   - The head of a log says how far the log has been written.
//   - Bases and their records are defined in package changelog.
//   - A candidate is a Backup that may still become a base.
//   - A window is a period in which any moment can be restored. It starts with a base.
//   - An audit applies the log to one base, and compares the result with the next base.
//   - The assignment tells the writer what to record, and the ledger is what the controller remembers.
package changelogstate

import (
	"errors"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// The causes for which a log, or the window of a base, ends. These values are stored. The writer has further causes of
// its own.
const (
	CauseSwitchedOff        = "SwitchedOff"
	CauseClusterChanged     = "ClusterChanged"
	CauseDestinationChanged = "DestinationChanged"
	CauseCompacted          = "Compacted"
	// CauseAuthChanged is found only in stored logs. They ended when etcd's users changed.
	CauseAuthChanged = "AuthChanged"
	// CauseSegmentsMissing means that the log continues, but the store lacks its next segments.
	CauseSegmentsMissing = "SegmentsMissing"
	// CauseLagging means that the log is open, but its head has fallen behind.
	CauseLagging = "Lagging"
	// CauseAuditMismatch means that the log continues, but failed an audit from there on.
	CauseAuditMismatch = "AuditMismatch"
	// CauseHeadLost means that the state no longer has the log's head, so the end of the log is unknown.
	CauseHeadLost = "HeadLost"
)

const (
	// maxEnded is the number of ended logs whose heads the state can hold.
	maxEnded = 32
	// keepEnded is how many of the newest ended logs are never dropped. The writer's backoff counts these logs.
	keepEnded = 8
	// idleInterval is how often the writer moves the head of a log with nothing to record.
	idleInterval = time.Minute
)

// ErrMismatch means that a range of a log failed its audit.
var ErrMismatch = errors.New("the change log failed its audit")

// State is the content of one etcd's ConfigMap. The controller writes the Assignment and the Ledger, and the writer
// writes the Logs.
type State struct {
	Namespace, Application string
	// Assignment is nil if the log is switched off, or the EtcdCluster is gone.
	Assignment *Assignment
	Ledger     Ledger
	Logs       Logs
	// FlushRequest is the time up to which a restore has last asked the writer to store the open log. The request is
	// fulfilled once the head has reached that time.
	FlushRequest time.Time

	// object identifies the version of the ConfigMap that was read.
	object metav1.ObjectMeta
	// rawLogs is the JSON from which Logs was decoded. SetLogs uses it to notice the writes of another writer.
	rawLogs string
	// writtenAt is when the API server stored that version, rounded down to a second. It is zero if that is unknown.
	writtenAt time.Time
}

// WriterAhead returns by how many whole seconds the writer's clock is known to be ahead of the API server's. The writer
// reads its clock for a head before it stores that head, so the time of the head is otherwise the earlier one.
func (s State) WriterAhead() time.Duration {
	logs := s.All()
	if len(logs) == 0 || s.writtenAt.IsZero() {
		return 0
	}
	return max(0, logs[len(logs)-1].Head.Through.Sub(s.writtenAt)).Truncate(time.Second)
}

// Assignment tells the writer to record an etcd.
type Assignment struct {
	ClusterUID    string                     `json:"clusterUID"`
	Lineage       string                     `json:"lineage"`
	Destination   backupstrategy.Destination `json:"destination"`
	FlushInterval metav1.Duration            `json:"flushInterval"`
}

// All returns the ended logs and the open log, oldest first.
func (s State) All() []Log {
	if s.Logs.Open == nil {
		return s.Logs.Ended
	}
	return append(slices.Clip(s.Logs.Ended), *s.Logs.Open)
}

// Log returns the open or ended log with the ID.
func (s State) Log(id string) (Log, bool) {
	for _, l := range s.All() {
		if l.ID() == id {
			return l, true
		}
	}
	return Log{}, false
}

// Outdated returns the cause for which the open log has to end, because it no longer matches the assignment. It returns
// "" if the log still matches, or if no log is open.
func (s State) Outdated() string {
	open := s.Logs.Open
	if open == nil {
		return ""
	}

	assignment := s.Assignment
	switch {
	case assignment == nil && len(s.Ledger.Plans) == 0:
		return CauseSwitchedOff
	case assignment == nil: // A Plan still enables the log, so the EtcdCluster is gone.
		return CauseClusterChanged
	case assignment.ClusterUID != open.ClusterUID || assignment.Lineage != open.Head.Lineage:
		return CauseClusterChanged
	case !assignment.Destination.EqualButForSecret(open.Destination):
		return CauseDestinationChanged
	default:
		return ""
	}
}

// NeedsNewLineage reports whether the last log has ended because the revision of the assigned cluster went back, and
// the assignment still has the lineage of that log. The writer starts no log until the controller assigns a new one.
func (s State) NeedsNewLineage() bool {
	logs := s.All()
	if s.Assignment == nil || len(logs) == 0 {
		return false
	}
	last := logs[len(logs)-1]
	return last.RevisionFell && last.ClusterUID == s.Assignment.ClusterUID && last.Head.Lineage == s.Assignment.Lineage
}

// End returns a copy of the logs in which the open log has ended for a cause. If there are then too many ended logs, it
// drops one of them.
func (s State) End(cause string) Logs {
	logs := Logs{Ended: slices.Clone(s.Logs.Ended), Problem: s.Logs.Problem}
	if s.Logs.Open == nil {
		return logs
	}

	ended := *s.Logs.Open
	ended.Cause = cause
	logs.Ended = append(logs.Ended, ended)
	if len(logs.Ended) > maxEnded {
		drop := s.indexToDrop(logs.Ended)
		logs.Ended = slices.Delete(logs.Ended, drop, drop+1)
	}
	return logs
}

// indexToDrop chooses the ended log whose head is forgotten. It prefers the oldest log that was swept, because nothing
// of such a log is left in the store. Otherwise it chooses the oldest log.
func (s State) indexToDrop(ended []Log) int {
	droppable := ended[:len(ended)-keepEnded]
	for i, l := range droppable {
		if slices.Contains(s.Ledger.Swept, l.ID()) {
			return i
		}
	}
	return 0
}

// Audited returns an ErrMismatch if a restore would read a range of a log that has failed its audit. The restore reads
// the revisions above base, up to and including target.
func (s State) Audited(logID string, base, target int64) error {
	for _, mismatch := range s.Ledger.Mismatches {
		// A restore notices a damaged log itself, and may then succeed from a mirror.
		if !mismatch.Damaged && mismatch.overlaps(logID, base, target) {
			return fmt.Errorf(
				"%w between revisions %d and %d: %s. Choose a target before %s, or a later Backup as the base",
				ErrMismatch, mismatch.From, mismatch.To, mismatch.Finding, text.Time(mismatch.Since))
		}
	}
	return nil
}

// FailedAudit is like Audited, but also counts a range that the audit could not read.
func (s State) FailedAudit(logID string, base, target int64) bool {
	return slices.ContainsFunc(s.Ledger.Mismatches, func(m Mismatch) bool { return m.overlaps(logID, base, target) })
}

func (m Mismatch) overlaps(logID string, base, target int64) bool {
	return m.LogID == logID && max(base, m.From) < min(target, m.To)
}

// Head returns the head of a change log, or nil if this Kubernetes cluster has no record of the log.
func (s State) Head(logID string) *changelog.Head {
	log, found := s.Log(logID)
	if !found {
		return nil
	}
	return &log.Head
}

// MaxLag returns how far a head may be behind before the log counts as lagging. It allows the writer to miss two moves
// of the head, and adds time for the upload.
func MaxLag(flushInterval time.Duration) time.Duration {
	const uploadTime = time.Minute
	moveInterval := max(flushInterval, idleInterval)
	return 2*moveInterval + uploadTime
}
