package logstate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxDescribed bounds the windows in a message.
const maxDescribed = 10

// Window is a period in which any moment can be restored.
type Window struct {
	LogID string
	// End is zero if the window is open and the reader does not know the head.
	Start, End  time.Time
	EndRevision int64  // 0 while the window is open
	Cause       string // why it ends; empty while it is open
	Bases       []Base // oldest first
}

// CompareBases orders bases from the oldest to the newest.
func CompareBases(a, b Base) int {
	return cmp.Or(a.Start.Compare(b.Start), cmp.Compare(a.Revision, b.Revision), cmp.Compare(a.Backup, b.Backup))
}

// Windows joins the usable bases of one etcd into windows, oldest first. through is the end of the open log, or zero if that is unknown.
func Windows(bases []Base, through time.Time) []Window {
	var windows []Window
	for _, b := range slices.SortedFunc(slices.Values(bases), CompareBases) {
		if n := len(windows); n == 0 || !windows[n-1].includes(b) {
			windows = append(windows, Window{LogID: b.LogID, Start: b.Start})
		}
		w := &windows[len(windows)-1]
		w.End, w.EndRevision, w.Cause, w.Bases = b.End, b.EndRevision, b.Cause, append(w.Bases, b)
		if w.Cause == "" {
			w.End = through
		}
		if !w.End.IsZero() && w.End.Before(b.Start) {
			w.End = b.Start
		}
	}
	return windows
}

// includes reports whether a later base continues the window.
func (w Window) includes(b Base) bool {
	return w.LogID == b.LogID && (!Interrupted(w.Cause) || b.Revision <= w.EndRevision)
}

// Interrupted reports whether a window ends although its log continues, so that only a later base reaches the rest of the log.
func Interrupted(cause string) bool {
	return cause == CauseAuditMismatch || cause == CauseSegmentsMissing
}

// String returns the period, and why it ends.
func (w Window) String() string {
	switch {
	case w.Cause != "":
		return fmt.Sprintf("%s to %s (%s)", formatTime(w.Start), formatTime(w.End), w.Cause)
	case w.End.IsZero():
		return formatTime(w.Start) + " to now"
	}
	return formatTime(w.Start) + " to " + formatTime(w.End)
}

// Describe lists the newest windows, and the gaps between them.
func Describe(windows []Window) string {
	if len(windows) == 0 {
		return "none"
	}
	var parts []string
	if older := len(windows) - maxDescribed; older > 0 {
		parts = append(parts, text.Count(older, "older window")+" from "+formatTime(windows[0].Start))
		windows = windows[older:]
	}
	for i, w := range windows {
		if i > 0 && !windows[i-1].End.IsZero() {
			parts = append(parts, "gap of "+max(w.Start.Sub(windows[i-1].End), 0).Round(time.Second).String())
		}
		parts = append(parts, w.String())
	}
	return strings.Join(parts, ", ")
}

// Pick returns the newest base from which a target can be reached. The error is terminal, and names the nearest reachable times.
func Pick(windows []Window, target changelog.Target) (Base, error) {
	if len(windows) == 0 {
		return Base{}, fault.Terminalf(backupsv1alpha1.ReasonChangeLogNotFound,
			"no Backup of this etcd is the base of a change log: see condition %s of its Plan", backupsv1alpha1.ConditionChangeLog)
	}
	followed := false // by a window that starts before the target
	for _, w := range slices.Backward(windows) {
		if w.Cause == CauseSegmentsMissing && !followed {
			w.Cause = "" // a mirror may have the segments, which only the restore can tell
		}
		for _, b := range slices.Backward(w.Bases) {
			if w.reaches(b, target) {
				return b, nil
			}
		}
		followed = followed || !w.Start.After(target.Time)
	}
	return Base{}, fault.Terminalf(backupsv1alpha1.ReasonRecoveryTargetUnreachable, "%s is outside the restorable windows. %s",
		target, nearest(windows, target))
}

// reaches does not limit a lagging window: the writer may have caught up since, and the restore checks the head itself.
func (w Window) reaches(b Base, target changelog.Target) bool {
	open := w.Cause == "" || w.Cause == CauseLagging
	switch {
	case target.Latest:
		return true
	case target.Revision > 0:
		return b.Revision <= target.Revision && (open || target.Revision <= w.EndRevision)
	}
	return !target.Time.Before(b.Start) && (open || !target.Time.After(w.End))
}

func nearest(windows []Window, target changelog.Target) string {
	if target.Time.IsZero() {
		return "They are: " + Describe(windows)
	}
	var times []string
	next := slices.IndexFunc(windows, func(w Window) bool { return w.Start.After(target.Time) })
	if next < 0 {
		next = len(windows)
	}
	if next > 0 {
		times = append(times, fmt.Sprintf("%s (before a gap: %s)", formatTime(windows[next-1].End), windows[next-1].Cause))
	}
	if next < len(windows) {
		times = append(times, formatTime(windows[next].Start))
	}
	return "Nearest reachable: " + strings.Join(times, " and ")
}
