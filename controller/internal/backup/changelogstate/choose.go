package changelogstate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Rules has the points in which the callers of ChooseBase differ on purpose.
type Rules struct {
	// Lineage limits the choice to the snapshots of one lineage. If it is empty, all snapshots count.
	Lineage string
	// ControlPlaneUID is set if only one control plane is restored. It then does not matter whether the other control
	// planes are half restored in a base.
	ControlPlaneUID string
	// TryUnconfirmed allows the choice of a snapshot that may turn out not to be a base.
	TryUnconfirmed bool
	// KeepFlawed takes the newest base even if it is flawed. By default, an earlier good base in the same window wins.
	KeepFlawed bool
	// OrOldest returns the oldest snapshot instead of an error, if the target is out of reach.
	OrOldest bool
	// Through is the time up to which the open log is complete, or zero. It sets the end of the open window for
	// messages. It does not limit the targets, because a restore can wait for the log.
	Through time.Time
}

// ChooseBase returns the snapshot from which the change log should be applied to reach a target.
//
//  1. It takes the newest base whose window has the target, and that is not after the target.
//  2. It passes over a flawed base if an earlier good base is in the same window.
//  3. If no window has the target, it takes the newest unconfirmed snapshot before the target, unless a window starts
//     between the two. For the latest state, an unconfirmed snapshot comes first if no window starts after it.
//
// The error is terminal. Its reason is ChangeLogNotFound if there is nothing to choose from. Otherwise its message
// names the nearest reachable times.
//
// A base is flawed if it is a safety snapshot, or if a control plane that is to be restored is half restored in it. A
// snapshot is unconfirmed if only the store knows whether it is a base, as for an imported Backup.
func ChooseBase(snapshots []Snapshot, target changelog.Target, rules Rules) (Snapshot, error) {
	eligible := rules.eligible(snapshots)
	if len(eligible) == 0 {
		return Snapshot{}, fault.Terminalf(backupsv1alpha1.ReasonChangeLogNotFound,
			"no Backup of this etcd is the base of a change log: see condition %s of its Plan",
			backupsv1alpha1.ConditionChangeLog)
	}

	windows := WindowsToRestore(eligible, rules)
	base, inWindow := newestReaching(windows, target)
	unconfirmed, hasUnconfirmed := newestUnconfirmed(eligible, windows, target)

	// Every window reaches the target "latest", even an old window. So a newer unconfirmed snapshot is the better
	// choice.
	preferUnconfirmed := !inWindow || target.Latest
	oldest := eligible[0]
	switch {
	case hasUnconfirmed && preferUnconfirmed:
		return unconfirmed, nil
	case inWindow:
		index := slices.IndexFunc(eligible, func(s Snapshot) bool { return s.Backup == base.Backup })
		return eligible[index], nil
	case rules.OrOldest:
		return oldest, nil
	case len(windows) == 0:
		return Snapshot{}, fault.Terminalf(backupsv1alpha1.ReasonRecoveryTargetUnreachable,
			"%s is before the oldest Backup. The nearest reachable time is about %s, when Backup %s was taken",
			target, text.Time(oldest.Start), oldest.Backup)
	}
	return Snapshot{}, fault.Terminalf(backupsv1alpha1.ReasonRecoveryTargetUnreachable,
		"%s is outside the restorable windows. %s", target, describeNearest(windows, target))
}

// WindowsToRestore returns the windows of the snapshots, oldest first. Each window has only the bases that ChooseBase
// can return. So each listed base serves all targets up to the next listed base.
func WindowsToRestore(snapshots []Snapshot, rules Rules) []Window {
	var bases []Base
	flawed := map[string]bool{}
	for _, snapshot := range rules.eligible(snapshots) {
		if !snapshot.Unconfirmed {
			bases = append(bases, snapshot.Base)
			flawed[snapshot.Backup] = snapshot.flawedFor(rules.ControlPlaneUID)
		}
	}

	windows := Windows(bases, rules.Through)
	if rules.KeepFlawed {
		return windows
	}
	for i := range windows {
		windows[i].Bases = withoutNeedlessFlawed(windows[i].Bases, flawed)
	}
	return windows
}

// eligible returns the snapshots that the rules admit, oldest first.
func (r Rules) eligible(snapshots []Snapshot) []Snapshot {
	var eligible []Snapshot
	for _, snapshot := range snapshots {
		if r.Lineage != "" && snapshot.Lineage != r.Lineage {
			continue
		}
		worthTrying := r.TryUnconfirmed && snapshot.mayBeBase()
		if !snapshot.Unconfirmed || worthTrying {
			eligible = append(eligible, snapshot)
		}
	}
	slices.SortStableFunc(eligible, func(a, b Snapshot) int { return CompareBases(a.Base, b.Base) })
	return eligible
}

// withoutNeedlessFlawed drops each flawed base that comes after a good base, because the good base reaches the same
// times. bases are those of one window, oldest first. A flawed base without an earlier good base stays: it is the only
// way to restore the control planes that are complete in it.
func withoutNeedlessFlawed(bases []Base, flawed map[string]bool) []Base {
	var kept []Base
	hasEarlierGoodBase := false
	for _, base := range bases {
		if flawed[base.Backup] && hasEarlierGoodBase {
			continue
		}
		kept = append(kept, base)
		if !flawed[base.Backup] {
			hasEarlierGoodBase = true
		}
	}
	return kept
}

// newestReaching returns the newest base that can reach a target. windows must be ordered oldest first.
func newestReaching(windows []Window, target changelog.Target) (Base, bool) {
	newerWindowBeforeTarget := false
	for _, window := range slices.Backward(windows) {
		// Missing segments leave a gap after a window. If the target is in that gap, the window counts as open: a
		// mirror may have the segments, and only the restore can find that out.
		if window.Cause == CauseSegmentsMissing && !newerWindowBeforeTarget {
			window.Cause = "" // An open window has no cause for its end.
		}

		for _, base := range slices.Backward(window.Bases) {
			if window.reaches(base, target) {
				return base, true
			}
		}

		if !window.Start.After(target.Time) {
			newerWindowBeforeTarget = true
		}
	}
	return Base{}, false
}

// newestUnconfirmed returns the newest unconfirmed snapshot that is not after the target. There is none if a window
// starts between that snapshot and the target, because that window says more about the target.
func newestUnconfirmed(oldestFirst []Snapshot, windows []Window, target changelog.Target) (Snapshot, bool) {
	for _, snapshot := range slices.Backward(oldestFirst) {
		if snapshot.Unconfirmed && snapshot.precedes(target) {
			return snapshot, !windowStartsBetween(windows, snapshot.Start, target)
		}
	}
	return Snapshot{}, false
}

// windowStartsBetween reports whether a window starts between a time and the target's time, inclusive. For a target
// without a time, any window from that time on counts.
func windowStartsBetween(windows []Window, from time.Time, target changelog.Target) bool {
	for _, window := range windows {
		tooEarly := window.Start.Before(from)
		tooLate := !target.Time.IsZero() && window.Start.After(target.Time)
		if !tooEarly && !tooLate {
			return true
		}
	}
	return false
}

// reaches reports whether a restore can get from one of the window's bases to a target.
func (w Window) reaches(base Base, target changelog.Target) bool {
	if target.Latest {
		return true
	}

	// A lagging window counts as open. The writer may have caught up since, and the restore checks the head itself.
	open := w.Cause == "" || w.Cause == CauseLagging
	if target.Revision > 0 {
		pastEnd := !open && target.Revision > w.EndRevision
		return target.Revision >= base.Revision && !pastEnd
	}
	pastEnd := !open && target.Time.After(w.End)
	return !target.Time.Before(base.Start) && !pastEnd
}

// describeNearest names the reachable times just before and just after a target that is outside all windows. For a
// target that is not a time, it lists the windows instead.
func describeNearest(windows []Window, target changelog.Target) string {
	if target.Time.IsZero() {
		return "They are: " + Describe(windows)
	}

	next := slices.IndexFunc(windows, func(w Window) bool { return w.Start.After(target.Time) })
	if next < 0 {
		next = len(windows)
	}

	var times []string
	if next > 0 {
		previous := windows[next-1]
		times = append(times, fmt.Sprintf("%s (before a gap: %s)", text.Time(previous.End), previous.Cause))
	}
	if next < len(windows) {
		times = append(times, text.Time(windows[next].Start))
	}
	return "Nearest reachable: " + strings.Join(times, " and ")
}
