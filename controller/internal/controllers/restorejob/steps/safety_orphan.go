package steps

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// cancelledUploadPoll is how often the Pod of a cancelled safety snapshot is looked for.
const cancelledUploadPoll = 2 * time.Second

// observeOrphanedSafety finds out whether the restore has ended before its safety snapshot got a Backup. The operator
// may have uploaded that snapshot nevertheless, and no retention would ever delete it.
func (rc *Context) observeOrphanedSafety(ctx context.Context) error {
	if !state.Terminal(rc.State) || !state.Decided(rc.State) {
		return nil
	}
	// Data is changed only after the Backup was created. If that Backup is missing now, a user has deleted it.
	changedData := rc.Checkpoint.HasIntent(checkpoint.StepDelete) || rc.Checkpoint.HasIntent(checkpoint.StepWrite)
	if changedData || rc.Safety.Backup != nil {
		return nil
	}
	saved := rc.Checkpoint.Safety
	foreign := rc.Safety.Snapshot != nil && !metav1.IsControlledBy(rc.Safety.Snapshot, rc.Job)
	alreadySettled := saved.Orphan != nil
	if foreign || alreadySettled {
		return nil
	}

	facts := &rc.State.Safety
	facts.Orphaned = true
	graceEnded := rc.State.Now.After(rc.Checkpoint.Outcome.At.Add(snapshots.CancelGrace))
	if facts.Complete || graceEnded {
		return nil
	}

	var err error
	facts.MayUpload, err = rc.snapshotManager().MayUpload(ctx, rc.Job.Namespace, saved.Snapshot)
	return err
}

// decideAwaitCancelledUpload uses an action that does nothing, because a wait would overwrite the job's final status.
func decideAwaitCancelledUpload(s state.Observed) Decision {
	doNothing := func(context.Context, *Context) error { return nil }
	return Do("AwaitCancelledUpload", doNothing, backupsv1alpha1.ReasonAborted,
		"the Pod of the safety snapshot %q has not ended yet", s.Safety.Name).Requeue(cancelledUploadPoll)
}

// settleOrphanedSafety records a complete safety snapshot as a Backup, because it may be the last copy of its data. If
// the snapshot is incomplete, or the API server refuses the Backup, it deletes the snapshot's S3 object instead.
// Rather than delete the last copy of a deleted cluster, staging.Cleaner keeps the object and names it in a warning.
func settleOrphanedSafety(ctx context.Context, rc *Context) error {
	if rc.State.Safety.Complete {
		err := storeSafety(ctx, rc)
		refused := fault.ClassOf(err) == fault.Terminal || apierrors.IsForbidden(err)
		if !refused {
			return err
		}
	}

	safety := rc.Checkpoint.Safety
	safety.Orphan = &snapshotinfo.StagedSnapshot{Key: safety.Source.Key}
	return rc.DeleteStaged(ctx, rc.Checkpoint, safety.Orphan)
}
