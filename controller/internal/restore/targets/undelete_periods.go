package targets

import (
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

// period is a part of the past that an undelete searches at once: a Backup, and the change log that is read with it.
// Only a Backup that is a base has a change log. A window is a span of time that one change log covers without a gap.
type period struct {
	backup *backupsv1alpha1.Backup
	// start is the earliest recovery time of the Backup. It is zero if the Backup is not a base.
	start time.Time
	// end is how far the change log is read. It is zero if the Backup is not a base.
	end changelog.Target
	// older and newer are the periods that directly precede and follow this one in the same window, or nil.
	older *period
	newer *period
}

// widened extends the period by its older and newer neighbors, until it covers the time between from and to or no
// neighbor is left. It reports false if it has added no neighbor.
func (p period) widened(from, to time.Time) (period, bool) {
	oldest := &p
	for oldest.older != nil && oldest.start.After(from) {
		oldest = oldest.older
	}
	newest := &p
	for newest.newer != nil && newest.newer.start.Before(to) {
		newest = newest.newer
	}

	hasNeighbors := oldest != newest
	return period{backup: oldest.backup, start: oldest.start, end: newest.end}, hasNeighbors
}

// periodsOf returns a period for each usable Backup that was taken no later than until, newest first. A Backup that is
// not a base gets no period if the change log of another period already covers its state.
func periodsOf(backups []backupsv1alpha1.Backup, windows []changelogstate.Window, until time.Time) []period {
	uncovered := map[string]*backupsv1alpha1.Backup{}
	for i := range backups {
		backup := &backups[i]
		if deletionmark.IsUsable(backup) && !backup.Spec.TakenAt.After(until) {
			uncovered[backup.Name] = backup
		}
	}

	var periods []period
	for _, window := range windows {
		windowPeriods := periodsOfWindow(window, until, uncovered)
		removeCovered(uncovered, windowPeriods, window.End)
		periods = append(periods, windowPeriods...)
	}

	// Each remaining Backup is a period without a change log. The loop over the slice keeps their order stable.
	for i := range backups {
		if backup := uncovered[backups[i].Name]; backup != nil {
			periods = append(periods, period{backup: backup})
		}
	}

	slices.SortStableFunc(periods, func(a, b period) int {
		return b.backup.Spec.TakenAt.Compare(a.backup.Spec.TakenAt.Time)
	})
	return periods
}

// periodsOfWindow returns a period for each base of a window, newest first. It skips a base that is missing from
// backups. Each period ends where the next newer period starts.
func periodsOfWindow(window changelogstate.Window, until time.Time, backups map[string]*backupsv1alpha1.Backup) []period {
	end := changelog.Target{Latest: true}
	// The log of an interrupted window continues, but cannot be read beyond the window's end.
	if changelogstate.Interrupted(window.Cause) {
		end = changelog.Target{Revision: window.EndRevision}
	}

	var periods []period
	// Bases is sorted oldest first. The loop goes backwards, so that each base can set the end of the period before it.
	for _, base := range slices.Backward(window.Bases) {
		if backup := backups[base.Backup]; backup != nil {
			periods = append(periods, period{backup: backup, start: base.Start, end: end})
			end = changelog.Target{Revision: base.Revision}
		} else if base.Start.After(until) {
			// This base is newer than the searched past, so the change log is not read beyond it.
			end = changelog.Target{Revision: base.Revision}
		}
	}

	for i := 1; i < len(periods); i++ {
		periods[i].newer = &periods[i-1]
		periods[i-1].older = &periods[i]
	}
	return periods
}

// removeCovered removes from backups what the periods of one window already cover. That is their bases, and every
// Backup between the oldest base and the end of the window. periods must be sorted newest first.
func removeCovered(backups map[string]*backupsv1alpha1.Backup, periods []period, windowEnd time.Time) {
	if len(periods) == 0 {
		return
	}
	for _, p := range periods {
		delete(backups, p.backup.Name)
	}

	start := periods[len(periods)-1].backup.Spec.TakenAt.Time
	for name, backup := range backups {
		takenAt := backup.Spec.TakenAt.Time
		if !takenAt.Before(start) && takenAt.Before(windowEnd) {
			delete(backups, name)
		}
	}
}
