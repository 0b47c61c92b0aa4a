package steps

import (
	"context"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/marks"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
)

// FinishedRules ignore a job whose cleanup is complete.
var FinishedRules = []Rule{
	{
		Name: "Finished",
		When: func(s state.Observed) bool { return !s.HasFinalizer() },
		Then: decideIdle,
	},
}

// CleanupRules clean up after a job that has ended. The checkpoint is deleted last, since it points to everything else.
var CleanupRules = []Rule{
	{
		Name: "CancelSafety",
		When: func(s state.Observed) bool {
			return state.Decided(s) && (safetyInProgress(s) || discardedWithoutBackup(s))
		},
		Then: func(s state.Observed) Decision {
			return Do("CancelSafety", cancelSafety, backupsv1alpha1.ReasonAborted,
				"the safety snapshot %q is no longer needed", s.Safety.Name)
		},
	},
	{
		Name: "Unlock",
		When: func(s state.Observed) bool { return s.Lock.Mine },
		Then: decideUnlock,
	},
	{
		Name: "AwaitCancelledUpload",
		When: func(s state.Observed) bool { return s.Safety.Orphaned && s.Safety.MayUpload },
		Then: decideAwaitCancelledUpload,
	},
	{
		Name: "SettleSafety",
		When: func(s state.Observed) bool { return s.Safety.Orphaned },
		Then: func(s state.Observed) Decision {
			return Do("SettleSafety", settleOrphanedSafety, backupsv1alpha1.ReasonAborted,
				"the safety snapshot %q has no Backup", s.Safety.Name)
		},
	},
	{
		Name: "DeleteSuperseded",
		When: func(s state.Observed) bool { return restoredData(s) && s.Superseded != "" },
		Then: func(s state.Observed) Decision {
			return Do("DeleteSuperseded", deleteSupersededCheckpoint, backupsv1alpha1.ReasonSucceeded,
				"checkpoint %s is no longer needed", s.Superseded)
		},
	},
	{
		Name: "DeleteCheckpoint",
		When: checkpointUnneeded,
		Then: func(state.Observed) Decision {
			return Do("DeleteCheckpoint", deleteOwnCheckpoint, backupsv1alpha1.ReasonSucceeded,
				"the restore's checkpoint is no longer needed")
		},
	},
}

// RemoveFinalizerRules end the cleanup.
var RemoveFinalizerRules = []Rule{
	{Name: "RemoveFinalizer", When: Always, Then: decideRemoveFinalizer},
}

// EarlyExitRules handle a job that has run before, or that is deleted before it has changed anything.
var EarlyExitRules = []Rule{
	{Name: "ResetPhase", When: state.Observed.StatusCleared, Then: decideResetPhase},
	{
		Name: "UnlockUntouched",
		When: func(s state.Observed) bool { return deletedWithoutCheckpoint(s) && s.Lock.Mine },
		Then: decideUnlock,
	},
	{
		Name: "Gone",
		When: func(s state.Observed) bool { return deletedWithoutCheckpoint(s) && !s.HasFinalizer() },
		Then: decideIdle,
	},
	{Name: "DeletedUntouched", When: deletedWithoutCheckpoint, Then: decideRemoveFinalizer},
}

// safetyInProgress reports whether the operator is still taking the safety snapshot.
func safetyInProgress(s state.Observed) bool {
	ended := s.Safety.Complete || s.Safety.Problem != ""
	return s.Safety.Exists && !ended
}

// checkpointUnneeded reports whether the job has to delete its checkpoint.
func checkpointUnneeded(s state.Observed) bool {
	if !state.Decided(s) {
		return false
	}
	laterRestoreNeedsSpec := s.Checkpoint.Outcome.KeepCheckpoint
	leftToPeriodicSweep := s.Checkpoint.CleanupOnly
	return !laterRestoreNeedsSpec && !leftToPeriodicSweep
}

func deletedWithoutCheckpoint(s state.Observed) bool { return s.Job.Deleting && s.Checkpoint == nil }

func decideIdle(state.Observed) Decision { return Decide.Idle() }

// decideResetPhase sets the final phase of a job again, from its Ready condition.
func decideResetPhase(s state.Observed) Decision {
	if s.Job.EndReason == "" {
		return Decide.Fail(backupsv1alpha1.ReasonRunsOnce,
			"this RestoreJob has run already, but its status does not show how it ended: "+
				"check whether the EtcdCluster has the data that you want. To restore again, create another RestoreJob")
	}
	if s.Job.Succeeded {
		return Decide.Succeed(s.Job.EndReason, "%s", s.Job.EndMessage)
	}
	return Decide.Fail(s.Job.EndReason, "%s", s.Job.EndMessage)
}

func decideRemoveFinalizer(state.Observed) Decision {
	return Do("RemoveFinalizer", removeFinalizer, backupsv1alpha1.ReasonSucceeded,
		"removing the finalizer from the RestoreJob")
}

// DeleteStaged deletes a staged snapshot, which is the copy in S3 that a recreated cluster starts from. It saves the
// result in the checkpoint. A failed deletion is only a warning, so that the job can end. The periodic sweep retries
// the deletion.
func (rc *Context) DeleteStaged(ctx context.Context, cp *checkpoint.Checkpoint, staged *snapshotinfo.StagedSnapshot) error {
	if err := rc.Staging().Delete(ctx, cp, staged.Key); err != nil {
		// If the controller is shutting down, the attempt does not count, and the next leader tries again.
		if ctx.Err() != nil {
			return err
		}
		staged.FailedAt = new(metav1.NewTime(rc.Now()))
		log.FromContext(ctx).Error(err, "cannot delete a staged snapshot",
			"bucket", cp.BucketOf(staged.Key), "key", staged.Key)
		rc.Warn(backupsv1alpha1.ReasonPreparedObjectLeft, "%s", staging.LeftoverMessage(cp, staged, err))
		return rc.Checkpoints.Save(ctx, cp)
	}

	staged.Discarded = true
	return rc.Checkpoints.Save(ctx, cp)
}

func cancelSafety(ctx context.Context, rc *Context) error {
	if rc.Checkpoint.Safety.TakenByController() {
		return cancelTakenSafety(ctx, rc)
	}
	snapshot := rc.Safety.Snapshot
	err := rc.Client.Delete(ctx, snapshot,
		client.Preconditions{UID: &snapshot.UID}, client.PropagationPolicy(metav1.DeletePropagationBackground))
	return client.IgnoreNotFound(err)
}

// deleteOwnCheckpoint first removes the marks that the checkpoint lists. Package restorecleanup removes any others.
func deleteOwnCheckpoint(ctx context.Context, rc *Context) error {
	if !rc.MissingFence {
		err := marks.Remove(ctx, rc.Client, rc.markHolder(), marks.NamespacesOf(rc.Checkpoint.Contested)...)
		if err != nil && !marks.Denied(err) {
			return err
		}
	}
	return rc.deleteCheckpoint(ctx, rc.Checkpoint)
}

// deleteCheckpoint deletes a checkpoint, or leaves it to the sweep if staged snapshots remain.
func (rc *Context) deleteCheckpoint(ctx context.Context, cp *checkpoint.Checkpoint) error {
	if len(cp.StagedSnapshots()) == 0 {
		return rc.Checkpoints.Delete(ctx, checkpoint.Name(cp.Job.UID))
	}
	cp.CleanupOnly = true
	return rc.Checkpoints.Save(ctx, cp)
}

// deleteSupersededCheckpoint deletes the checkpoint that an earlier restore kept, and its staged snapshots.
func deleteSupersededCheckpoint(ctx context.Context, rc *Context) error {
	// The name of a checkpoint is a fixed prefix followed by the UID of its job.
	olderJob := types.UID(strings.TrimPrefix(rc.State.Superseded, checkpoint.Name("")))
	older, err := rc.Checkpoints.Get(ctx, olderJob)
	if err != nil {
		return err
	}
	if older == nil {
		return nil
	}

	for _, staged := range older.StagedSnapshots() {
		if err := rc.DeleteStaged(ctx, older, staged); err != nil {
			return err
		}
	}
	return rc.deleteCheckpoint(ctx, older)
}

// cancelDownloadCheck deletes the Pod of the download check, if it still exists. A failure is only logged, so that the
// job can end. The Pod has a deadline, and is deleted with the job anyway.
func cancelDownloadCheck(ctx context.Context, rc *Context) {
	if rc.Downloads == nil {
		return
	}
	if err := rc.Downloads.Delete(ctx, rc.Job.Namespace, rc.Job.UID); err != nil {
		log.FromContext(ctx).Error(err, "cannot delete the Pod of the download check")
	}
}

// removeFinalizer removes this controller's finalizer. From a deleted job, it also removes the finalizers of
// Cozystack's built-in driver. That driver may be gone, and has nothing to clean up for an etcd.
func removeFinalizer(ctx context.Context, rc *Context) error {
	cancelDownloadCheck(ctx, rc)

	before := rc.Job.DeepCopy()
	controllerutil.RemoveFinalizer(rc.Job, backupsv1alpha1.RestoreFinalizer)
	if rc.State.Job.Deleting {
		controllerutil.RemoveFinalizer(rc.Job, backupsv1alpha1.CozystackCleanupFinalizer)
		controllerutil.RemoveFinalizer(rc.Job, backupsv1alpha1.CozystackVeleroCleanupFinalizer)
	}
	return client.IgnoreNotFound(rc.patchJob(ctx, before))
}
