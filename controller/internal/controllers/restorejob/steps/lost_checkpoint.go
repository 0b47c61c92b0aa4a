package steps

import (
	"context"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// lostCheckpointRule ends a live restore whose checkpoint was deleted. It must not start over: it would take its own
// writes for the previous state, and a refusal would then start a half-restored control plane.
var lostCheckpointRule = Rule{
	Name: "CheckpointLost",
	When: func(s state.Observed) bool { return s.Job.HadCheckpoint && s.Request.Live },
	Then: func(s state.Observed) Decision {
		return Decide.Fail(backupsv1alpha1.ReasonWriteUnfinished,
			"the restore's checkpoint was deleted, so it is unknown which keys were written. "+
				"A control plane that the restore has stopped may be half restored, and stays stopped. "+
				"Create another RestoreJob with the same options, and a recovery target before %s if it has one",
			text.Time(s.Job.StartedAt)).
			WithAction(statemachine.Action[*Context]{Name: "AbandonWrite", Do: (*Context).abandonWrite})
	},
}

// abandonWrite stops the write, and records on the lock that it may have begun at the job's start, and has not finished.
func (rc *Context) abandonWrite(ctx context.Context) error {
	rc.Background.Stop(rc.Job.UID)

	assumed := &checkpoint.Checkpoint{Options: rc.Request.Options}
	assumed.SetIntent(checkpoint.StepWrite, rc.State.Job.StartedAt)
	write, wrote := liveWriteOf(assumed)
	if !wrote || !rc.State.Lock.Mine {
		return nil
	}
	rc.Lock.RecordWrite(write)
	return rc.Locks.Save(ctx, rc.Lock)
}
