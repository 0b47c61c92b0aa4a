package steps

import (
	"context"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// The undo of a live restore names a revision only once the change log has stored it, because the store may refuse the
// log's segments. The flush runs while the API servers start.

const (
	// maxUndoWait counts from the outcome. It allows for the writer's limit on requested flushes.
	maxUndoWait = 15 * time.Second

	undoWaitMessage = "waiting until the change log has the state from before the restore"
)

// FlushUndoRules ask the change log's writer to store the revision before the first write.
var FlushUndoRules = []Rule{
	{
		Name: "FlushUndo",
		When: func(s state.Observed) bool { return s.Undo.AwaitsLog && !s.Undo.FlushRequested },
		Then: func(state.Observed) Decision {
			return Do("FlushUndo", flushUndo, backupsv1alpha1.ReasonWaitingForChangeLog, undoWaitMessage)
		},
	},
}

// AwaitUndoRules wait for that flush.
var AwaitUndoRules = []Rule{
	{
		Name: "AwaitUndo",
		When: func(s state.Observed) bool { return s.Undo.AwaitsLog },
		Then: func(state.Observed) Decision {
			return Decide.Wait(time.Second, backupsv1alpha1.ReasonWaitingForChangeLog, undoWaitMessage)
		},
	},
}

// ObserveUndo finds out whether the job waits for the change log. It reads nothing before the control planes are scaled
// back up, and an error only ends the wait.
func ObserveUndo(ctx context.Context, rc *Context) error {
	s, cp := rc.State, rc.Checkpoint
	if !restoredData(s) || state.Terminal(s) {
		return nil
	}
	if undoesByRevision := cp.UndoRevision != 0 && !cp.Undeletes(); !undoesByRevision {
		return nil
	}
	timeLeft := cp.Outcome.At.Add(maxUndoWait).Sub(s.Now)
	clockSkewed := timeLeft > 2*maxUndoWait
	if timeLeft <= 0 || clockSkewed || AnySelected(needsScaleUp)(s) {
		return nil
	}
	if err := rc.observeUndoLog(ctx); err != nil {
		log.FromContext(ctx).Error(err, "not waiting for the change log")
	}
	return nil
}

func (rc *Context) observeUndoLog(ctx context.Context) error {
	cp := rc.Checkpoint
	logs, _, err := changelogstate.Get(ctx, rc.Uncached, rc.Checkpoints.Namespace, rc.Job.Namespace, cp.Application)
	hasWriter := logs.Logs.Open != nil && logs.Assignment != nil
	if err != nil || !hasWriter || logs.Logs.Open.Head.Revision >= cp.UndoRevision {
		return err
	}
	rc.ChangeLog = logs
	if logs.FlushRequest.Equal(afterUndoRevision(cp)) {
		rc.State.Undo = state.Undo{AwaitsLog: true, FlushRequested: true}
		return nil
	}

	base, stored, err := rc.baseOfUndoRevision(ctx)
	rc.State.Undo.AwaitsLog = base != "" && !stored
	return err
}

// afterUndoRevision returns a time by which etcd had the revision before the first write. The intent to write follows
// that revision, but is stored without fractions of a second.
func afterUndoRevision(cp *checkpoint.Checkpoint) time.Time {
	return cp.IntentAt(checkpoint.StepWrite).Add(time.Second)
}

func flushUndo(ctx context.Context, rc *Context) error {
	return changelogstate.RequestFlush(ctx, rc.Client, rc.ChangeLog, afterUndoRevision(rc.Checkpoint))
}
