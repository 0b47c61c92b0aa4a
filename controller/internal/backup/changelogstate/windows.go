package changelogstate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxDescribed is the number of windows that a message lists at most.
const maxDescribed = 10

// Window is a period in which any moment can be restored.
type Window struct {
	LogID string
	Start time.Time
	// End is zero if the window is open and the caller of Windows does not know the head.
	End time.Time
	// EndRevision is 0 while the window is open.
	EndRevision int64
	// Cause says why the window ends. It is empty while the window is open.
	Cause string
	// Bases are the bases in the window, oldest first.
	Bases []Base
}

// CompareBases orders bases from the oldest to the newest.
func CompareBases(a, b Base) int {
	return cmp.Or(a.Start.Compare(b.Start), cmp.Compare(a.Revision, b.Revision), cmp.Compare(a.Backup, b.Backup))
}

// Windows joins the usable bases of one etcd into windows, oldest first. through is the time up to which the open log
// is complete, or zero if that is unknown.
func Windows(bases []Base, through time.Time) []Window {
	var windows []Window
	for _, base := range slices.SortedFunc(slices.Values(bases), CompareBases) {
		continuesLast := len(windows) > 0 && windows[len(windows)-1].continuesWith(base)
		if !continuesLast {
			windows = append(windows, Window{LogID: base.LogID, Start: base.Start})
		}

		// A window ends where its newest base says, but never before that base was taken.
		window := &windows[len(windows)-1]
		window.Bases = append(window.Bases, base)
		window.End = base.End
		window.EndRevision = base.EndRevision
		window.Cause = base.Cause
		if window.Cause == "" {
			window.End = through
		}
		if !window.End.IsZero() && window.End.Before(base.Start) {
			window.End = base.Start
		}
	}
	return windows
}

// continuesWith reports whether a later base belongs to the window.
func (w Window) continuesWith(base Base) bool {
	afterInterruption := Interrupted(w.Cause) && base.Revision > w.EndRevision
	return w.LogID == base.LogID && !afterInterruption
}

// Interrupted reports whether a cause ends a window although the log continues. Only a later base can then reach the
// rest of the log.
func Interrupted(cause string) bool {
	return cause == CauseAuditMismatch || cause == CauseSegmentsMissing
}

// String returns the period, and why it ends.
func (w Window) String() string {
	switch {
	case w.Cause != "":
		return fmt.Sprintf("%s to %s (%s)", text.Time(w.Start), text.Time(w.End), w.Cause)
	case w.End.IsZero():
		return text.Time(w.Start) + " to now"
	default:
		return text.Time(w.Start) + " to " + text.Time(w.End)
	}
}

// Describe lists the newest windows, and the gaps between them.
func Describe(windows []Window) string {
	if len(windows) == 0 {
		return "none"
	}

	var parts []string
	if omitted := len(windows) - maxDescribed; omitted > 0 {
		parts = append(parts, text.Count(omitted, "older window")+" from "+text.Time(windows[0].Start))
		windows = windows[omitted:]
	}
	for i, window := range windows {
		if i > 0 && !windows[i-1].End.IsZero() {
			gap := max(window.Start.Sub(windows[i-1].End), 0)
			parts = append(parts, "gap of "+gap.Round(time.Second).String())
		}
		parts = append(parts, window.String())
	}
	return strings.Join(parts, ", ")
}
