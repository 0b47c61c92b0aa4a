package changelogstate

import (
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
)

// StoredState is a state that a restore can reach.
type StoredState struct {
	// Backup is the Backup to restore.
	Backup string
	// Base is set if the change log has to be applied to that Backup, up to the end of the base's window.
	Base *Base
}

// NewestState returns the newest good state of one lineage: the end of its change log, unless a good snapshot is newer.
// states describe the lineage's snapshots, and bases are those from which the log can be applied. found is false if
// there is neither a good snapshot nor a base.
func NewestState(states []goodstate.State, bases []Snapshot) (_ StoredState, found bool) {
	newest := goodstate.Choose(states).Newest

	// Every base reaches the target "latest", so an error means that there is no base.
	base, err := ChooseBase(bases, changelog.Target{Latest: true}, Rules{})
	if err == nil && !EndsBefore(base.End, base.Backup, newest) {
		return StoredState{Backup: base.Backup, Base: &base.Base}, true
	}
	if newest == nil {
		return StoredState{}, false
	}
	return StoredState{Backup: newest.Name}, true
}

// EndsBefore reports whether the newest good snapshot has later data than the change log that follows a base. That
// happens after the log was switched off. end is zero while the log is open, and newest may be nil.
func EndsBefore(end time.Time, base string, newest *goodstate.State) bool {
	if newest == nil {
		return false
	}
	logFollowsIt := newest.Name == base && !newest.Restored
	return !logFollowsIt && !end.IsZero() && newest.Time.After(end)
}

// Target returns the recovery target that reaches the state. It is zero if the Backup is restored as it is.
func (s StoredState) Target() changelog.Target {
	switch {
	case s.Base == nil:
		return changelog.Target{}
	case Interrupted(s.Base.Cause) && s.Base.EndRevision > 0:
		// The log continues, but cannot be used after that revision.
		return changelog.Target{Revision: s.Base.EndRevision}
	}
	return changelog.Target{Latest: true}
}
