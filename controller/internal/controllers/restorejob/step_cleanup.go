package restorejob

import (
	"context"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
)

// cleanupRules clean up after a job that has ended. The checkpoint is deleted last, since it points to everything else.
var cleanupRules = []rule{
	{Name: "Finished",
		When: func(s state.Observed) bool { return !s.HasFinalizer() },
		Then: decideIdle},
	{Name: "DeleteStaged",
		When: func(s state.Observed) bool {
			return state.Decided(s) && s.Checkpoint.StagedKey != "" && !bootstrapsFrom(s, s.Checkpoint.StagedKey)
		},
		Then: func(s state.Observed) decision {
			return do("DeleteStaged", (*reconcileContext).deleteStagedSnapshot, backupsv1alpha1.ReasonSucceeded,
				"the staged snapshot %s is no longer needed", s.Checkpoint.StagedKey)
		}},
	{Name: "DeleteStagedSafety",
		When: func(s state.Observed) bool {
			return state.Decided(s) && s.Safety.Key != "" && !bootstrapsFrom(s, s.Safety.Key)
		},
		Then: func(s state.Observed) decision {
			return do("DeleteStagedSafety", (*reconcileContext).deleteStagedSafety, backupsv1alpha1.ReasonSucceeded,
				"the staged safety snapshot %s is no longer needed", s.Safety.Key)
		}},
	{Name: "CancelSafety",
		When: func(s state.Observed) bool {
			return state.Decided(s) && s.Safety.Exists && !s.Safety.Complete && s.Safety.Problem == ""
		},
		Then: func(s state.Observed) decision {
			return do("CancelSafety", (*reconcileContext).cancelSafety, backupsv1alpha1.ReasonAborted,
				"the safety snapshot %q is no longer needed", s.Safety.Name)
		}},
	{Name: "Unlock",
		When: func(s state.Observed) bool { return s.Lock.Mine },
		Then: decideUnlock},
	{Name: "DeleteSuperseded",
		When: func(s state.Observed) bool {
			return state.Decided(s) && s.Checkpoint.Outcome.Succeeded && !s.Checkpoint.DryRun && s.Checkpoint.Superseded != ""
		},
		Then: func(s state.Observed) decision {
			return do("DeleteSuperseded", (*reconcileContext).deleteSupersededCheckpoint, backupsv1alpha1.ReasonSucceeded,
				"checkpoint %s is no longer needed", s.Checkpoint.Superseded)
		}},
	{Name: "DeleteCheckpoint",
		When: func(s state.Observed) bool {
			return state.Decided(s) && !s.Checkpoint.Outcome.KeepCheckpoint && !s.Checkpoint.CleanupOnly
		},
		Then: func(state.Observed) decision {
			remove := func(rc *reconcileContext, ctx context.Context) error { return rc.deleteCheckpoint(ctx, rc.Checkpoint) }
			return do("DeleteCheckpoint", remove, backupsv1alpha1.ReasonSucceeded, "the restore's checkpoint is no longer needed")
		}},
	{Name: "ResumeOrphaned",
		When: func(s state.Observed) bool { return s.ReleaseOrphaned() && s.Bootstrapped() },
		Then: decideResume},
	{Name: "LeaveOrphaned", When: state.Observed.ReleaseOrphaned, Then: decideLeaveSuspended},
	{Name: "RemoveFinalizer", When: always, Then: decideRemoveFinalizer},
}

// earlyExitRules handle a job that has run before, or that is deleted before it has changed anything.
var earlyExitRules = []rule{
	{Name: "ResetPhase", When: state.Observed.StatusCleared, Then: func(s state.Observed) decision {
		switch {
		case s.Job.EndReason == "":
			return decide.Fail(backupsv1alpha1.ReasonRunsOnce, "this RestoreJob has run already, but its status does not show how it "+
				"ended: check whether the EtcdCluster has the data that you want. "+
				"To restore again, create another RestoreJob")
		case s.Job.Succeeded:
			return decide.Succeed(s.Job.EndReason, "%s", s.Job.EndMessage)
		}
		return decide.Fail(s.Job.EndReason, "%s", s.Job.EndMessage)
	}},
	{Name: "UnlockUntouched",
		When: func(s state.Observed) bool { return s.Checkpoint == nil && s.Job.Deleting && s.Lock.Mine },
		Then: decideUnlock},
	{Name: "Gone",
		When: func(s state.Observed) bool { return s.Checkpoint == nil && s.Job.Deleting && !s.HasFinalizer() },
		Then: decideIdle},
	{Name: "DeletedUntouched",
		When: func(s state.Observed) bool { return s.Checkpoint == nil && s.Job.Deleting },
		Then: decideRemoveFinalizer},
}

func decideIdle(state.Observed) decision { return decide.Idle() }

func decideRemoveFinalizer(state.Observed) decision {
	return do("RemoveFinalizer", (*reconcileContext).removeFinalizer, backupsv1alpha1.ReasonSucceeded,
		"removing the finalizer from the RestoreJob")
}

// bootstrapsFrom reports whether a cluster without a cluster ID refers to a staged snapshot, which its first member may still need.
func bootstrapsFrom(s state.Observed, key string) bool {
	return s.Cluster != nil && s.Cluster.ClusterID == "" && s.Cluster.SourceKey == key
}

// deleteStaged deletes a staged snapshot. It tries only once, so that the job can end; the periodic sweep retries.
func (rc *reconcileContext) deleteStaged(ctx context.Context, cp *checkpoint.Checkpoint, staged *verifier.StagedSnapshot) error {
	if err := rc.Staging().Delete(ctx, cp, staged.Key); err != nil {
		if ctx.Err() != nil { // the controller is shutting down, and the next leader tries again
			return err
		}
		staged.FailedAt = new(metav1.NewTime(rc.Now()))
		log.FromContext(ctx).Error(err, "cannot delete a staged snapshot", "bucket", cp.Source.Bucket, "key", staged.Key)
		rc.warn(backupsv1alpha1.ReasonPreparedObjectLeft, "%s", staging.LeftoverMessage(cp, staged, err))
	} else {
		staged.Discarded = true
	}
	return rc.Checkpoints.Save(ctx, cp)
}

func (rc *reconcileContext) cancelSafety(ctx context.Context) error {
	s := rc.Safety.Snapshot
	err := rc.Client.Delete(ctx, s, client.Preconditions{UID: &s.UID}, client.PropagationPolicy(metav1.DeletePropagationBackground))
	return client.IgnoreNotFound(err)
}

// deleteCheckpoint deletes a checkpoint, or leaves it to the sweep if staged snapshots remain.
func (rc *reconcileContext) deleteCheckpoint(ctx context.Context, cp *checkpoint.Checkpoint) error {
	if len(cp.StagedSnapshots()) == 0 {
		return rc.Checkpoints.Delete(ctx, checkpoint.Name(cp.Job.UID))
	}
	cp.CleanupOnly = true
	return rc.Checkpoints.Save(ctx, cp)
}

// deleteSupersededCheckpoint deletes the checkpoint that an earlier restore kept, and its staged snapshots.
func (rc *reconcileContext) deleteSupersededCheckpoint(ctx context.Context) error {
	older, err := rc.Checkpoints.Get(ctx, types.UID(strings.TrimPrefix(rc.State.Checkpoint.Superseded, checkpoint.Name(""))))
	if older == nil || err != nil {
		return err
	}
	for _, staged := range older.StagedSnapshots() {
		if err := rc.deleteStaged(ctx, older, staged); err != nil {
			return err
		}
	}
	return rc.deleteCheckpoint(ctx, older)
}

// removeFinalizer also removes the finalizers of Cozystack's built-in driver from a deleted job. That driver may be gone, and has nothing
// to clean up for an etcd.
func (rc *reconcileContext) removeFinalizer(ctx context.Context) error {
	before := rc.Job.DeepCopy()
	controllerutil.RemoveFinalizer(rc.Job, backupsv1alpha1.RestoreFinalizer)
	if rc.State.Job.Deleting {
		controllerutil.RemoveFinalizer(rc.Job, backupsv1alpha1.CozystackCleanupFinalizer)
		controllerutil.RemoveFinalizer(rc.Job, backupsv1alpha1.CozystackVeleroCleanupFinalizer)
	}
	return client.IgnoreNotFound(rc.patchJob(ctx, before))
}

func (rc *reconcileContext) deleteStagedSnapshot(ctx context.Context) error {
	return rc.deleteStaged(ctx, rc.Checkpoint, rc.Checkpoint.Staged)
}

func (rc *reconcileContext) deleteStagedSafety(ctx context.Context) error {
	return rc.deleteStaged(ctx, rc.Checkpoint, rc.Checkpoint.Safety.Staged)
}
