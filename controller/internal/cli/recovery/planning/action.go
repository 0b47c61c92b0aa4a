package planning

import backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"

// Action is what a run does with an etcd as a whole.
type Action int

const (
	// Restore replaces the etcd's data with the chosen state.
	Restore Action = iota
	// FollowEarlierRestore waits for the RestoreJob that an earlier run has started.
	FollowEarlierRestore
	// AlreadyRestored keeps the data that an earlier run has restored.
	AlreadyRestored
	// KeepRunning leaves the etcd running. Only deleted control planes return, each by a live restore.
	KeepRunning
)

// chooseAction sets the action once the source has been read. A refused etcd gets one too, because its plan still
// affects the other etcds and the report.
func (t *EtcdPlan) chooseAction() {
	choosesOtherState := !t.Refused() && !t.OfEarlierRun()
	switch {
	case t.onlyDeleted:
		// An earlier recovery of the whole etcd has nothing to do with this one.
		t.Action = KeepRunning
	case t.earlier.running():
		t.Action = FollowEarlierRestore
	case t.earlier.ended && !choosesOtherState:
		t.Action = AlreadyRestored
	default:
		t.Action = Restore
	}
}

// Resumed reports whether this run continues after an earlier run's restore. That restore may have ended.
func (t *EtcdPlan) Resumed() bool {
	return t.Action == FollowEarlierRestore || t.Action == AlreadyRestored
}

// ResumedJob returns the RestoreJob of that restore, or nil if this run resumes none.
func (t *EtcdPlan) ResumedJob() *backupsv1alpha1.RestoreJob {
	if !t.Resumed() {
		return nil
	}
	return t.earlier.job
}
