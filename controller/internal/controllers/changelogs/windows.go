package changelogs

import (
	"context"
	"errors"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

// updateWindows writes into the annotation of each base where its window ends, and whether its key is still trusted.
// Tenants cannot read the state in the controller's namespace, so they learn both from the annotation.
//
// The window of a base is the period that a restore from it can reach.
func (r *Reconciler) updateWindows(ctx context.Context, e *observedEtcd) error {
	usable := sortedBases(e.backups, changelogstate.UsableBase)

	var errs []error
	var keysErr error
	for i := range e.backups {
		base, isBase := changelogstate.BaseOf(&e.backups[i])
		if !isBase {
			continue
		}

		// Only the newest base shows the lag, so that an outage of the writer costs one write per etcd.
		isNewest := len(usable) > 0 && usable[len(usable)-1].Backup == base.Backup
		updated := withWindowEnd(base, e.state, isNewest && e.lagging())

		// If the keys cannot be read, the windows are still updated, and Untrusted stays as it is.
		if base.Key != "" && keysErr == nil {
			trusted, err := r.trusts(ctx, base.Key)
			if err != nil {
				keysErr = err
			} else {
				updated.Untrusted = !trusted
			}
		}

		if updated.Annotation() != base.Annotation() {
			errs = append(errs, r.annotate(ctx, &e.backups[i], &updated))
		}
	}
	return errors.Join(append(errs, keysErr)...)
}

// windowsOf joins bases into windows. An open window gets no end, so that the result does not change as the log grows.
func windowsOf(bases []changelogstate.Base) []changelogstate.Window {
	var noEnd time.Time
	return changelogstate.Windows(bases, noEnd)
}

// withWindowEnd returns a copy of a base with the end of its window. The window ends at the first failed audit or hole
// (a range of missing segments) after the base, or else where the log ends.
func withWindowEnd(base changelogstate.Base, state changelogstate.State, lagging bool) changelogstate.Base {
	if mismatch, found := mismatchEndingWindow(base, state); found {
		return endAtMismatch(base, mismatch)
	}
	// The ledger holds only the newest mismatches. If it has dropped the mismatch that ended this window, the window
	// stays ended.
	if base.Cause == changelogstate.CauseAuditMismatch {
		return base
	}
	if hole, found := firstHoleAfter(base, state); found {
		return endAtHole(base, hole)
	}

	l, known := state.Log(base.LogID)
	if !known {
		return endWithoutHead(base)
	}
	switch {
	case l.Cause != "":
		return endAt(base, l.Head.Through, l.Head.Revision, l.Cause)
	case state.Outdated() != "": // The log has to end, but the writer has not ended it yet.
		return endAt(base, l.Head.Through, l.Head.Revision, state.Outdated())
	case lagging:
		return endAt(base, l.Head.Through, l.Head.Revision, changelogstate.CauseLagging)
	default: // The window is open.
		return withoutEnd(base)
	}
}

// mismatchEndingWindow returns the first failed audit that a restore from a base would meet, unless that restore would
// meet a hole first.
func mismatchEndingWindow(base changelogstate.Base, state changelogstate.State) (changelogstate.Mismatch, bool) {
	hole, hasHole := firstHoleAfter(base, state)
	for _, mismatch := range state.Ledger.Mismatches {
		affectsBase := mismatch.LogID == base.LogID && mismatch.To > base.Revision
		mismatchIsAhead := base.Revision < mismatch.From
		holeComesFirst := hasHole && mismatchIsAhead && hole.After < mismatch.From
		if affectsBase && !holeComesFirst {
			return mismatch, true
		}
	}
	return changelogstate.Mismatch{}, false
}

// firstHoleAfter returns the first hole that a restore from a base would meet.
func firstHoleAfter(base changelogstate.Base, state changelogstate.State) (changelogstate.Hole, bool) {
	for _, hole := range state.Ledger.Holes {
		if hole.LogID == base.LogID && hole.To > base.Revision {
			return hole, true
		}
	}
	return changelogstate.Hole{}, false
}

// endAtMismatch ends the window of a base where a range that failed its audit begins.
func endAtMismatch(base changelogstate.Base, mismatch changelogstate.Mismatch) changelogstate.Base {
	if base.Revision < mismatch.From {
		return endAt(base, mismatch.Since, mismatch.From, changelogstate.CauseAuditMismatch)
	}

	// The log right after this base is wrong, so the base itself has failed the audit, and its window is empty.
	base.Audit = changelogstate.AuditMismatch
	base.AuditAttempts = 0
	return endAt(base, base.Start, base.Revision, changelogstate.CauseAuditMismatch)
}

// endAtHole ends the window of a base where a hole begins. The window is empty if the hole follows the base directly,
// or if the log is not known to be complete up to any time after the base.
func endAtHole(base changelogstate.Base, hole changelogstate.Hole) changelogstate.Base {
	if hole.After <= base.Revision || hole.Since.Before(base.Start) {
		return endAt(base, base.Start, base.Revision, changelogstate.CauseSegmentsMissing)
	}
	return endAt(base, hole.Since, hole.After, changelogstate.CauseSegmentsMissing)
}

// endWithoutHead ends the window of a base whose log is no longer in the state. Only the annotation is left, so the
// window ends at the last point that the annotation shows to be restorable.
func endWithoutHead(base changelogstate.Base) changelogstate.Base {
	switch base.Cause {
	case "":
		return endAt(base, base.Start, base.Revision, changelogstate.CauseHeadLost)
	case changelogstate.CauseLagging:
		return endAt(base, base.End, base.EndRevision, changelogstate.CauseHeadLost)
	default: // The window had ended already.
		return base
	}
}

func withoutEnd(base changelogstate.Base) changelogstate.Base {
	base.End = time.Time{}
	base.EndRevision = 0
	base.Cause = ""
	return base
}

func endAt(base changelogstate.Base, at time.Time, revision int64, cause string) changelogstate.Base {
	base.End = at.UTC()
	base.EndRevision = revision
	base.Cause = cause
	return base
}
