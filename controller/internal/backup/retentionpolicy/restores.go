package retentionpolicy

import (
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
)

// restores is what the Backups of an application show of its restores.
type restores struct {
	// last is the time of the last restore, or of the run that has followed it.
	last time.Time
	// goodStatesBefore are the good states without the runs that follow restores. They stay, as if those runs did not exist.
	goodStatesBefore goodstate.Choice
}

func restoresAmong(candidates []Candidate, now time.Time) restores {
	followsRestore := func(c Candidate) bool { return c.FollowsRestore }
	r := restores{goodStatesBefore: chooseGoodStates(slices.DeleteFunc(slices.Clone(candidates), followsRestore), now)}
	for _, candidate := range candidates {
		at := candidate.RestoredAt
		if candidate.FollowsRestore && candidate.Good {
			at = candidate.TakenAt
		}
		if at.After(r.last) {
			r.last = at
		}
	}
	return r
}

// isCurrent reports whether a Backup was restored, and only the runs that follow restores were taken since.
func (r restores) isCurrent(candidate Candidate) bool {
	newest := r.goodStatesBefore.Newest
	noBackupSince := newest == nil || candidate.RestoredAt.After(newest.Time)
	return !candidate.RestoredAt.IsZero() && noBackupSince
}
