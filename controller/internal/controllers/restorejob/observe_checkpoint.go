package restorejob

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/live"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// observeCheckpoint derives the method and the state from the checkpoint that was read, if there is a checkpoint.
func observeCheckpoint(rc *steps.Context) {
	cp := rc.Checkpoint
	if cp == nil {
		return
	}

	rc.Method = replace.Method
	if cp.Live() {
		rc.Method = live.Method
	}

	facts := checkpointState(cp)
	facts.Backup = rc.BackupName()
	_, facts.UnsavedWait = rc.Background.Waiting(rc.Job.UID)
	facts.Waited = seconds(cp.WaitedSeconds) + facts.UnsavedWait
	rc.State.Checkpoint = facts

	captured := meta.FindStatusCondition(rc.Job.Status.Conditions, backupsv1alpha1.ConditionCaptured)
	// The message of the condition Captured has the digest, so an equal message means that the status is up to date.
	if captured != nil && captured.Message == capturedMessage(rc) {
		rc.State.Job.CapturedDigest = facts.SHA256
	}
}

// checkpointState returns the facts that follow from the checkpoint alone.
func checkpointState(cp *checkpoint.Checkpoint) *state.Checkpoint {
	oldUID, oldClusterID := cp.ClusterToDelete()
	replicas, hasReplicas := clusterspec.NestedInt(cp.Cluster, "spec", "replicas")
	policy, _, _ := unstructured.NestedString(cp.Cluster, "metadata", "annotations", helm.AnnotationResourcePolicy)

	facts := &state.Checkpoint{
		Options: cp.Options,
		Timeout: seconds(cp.TimeoutSeconds),

		SHA256:       cp.SHA256,
		OldUID:       string(oldUID),
		OldClusterID: oldClusterID,
		ZeroReplicas: hasReplicas && replicas == 0,
		FromLive:     cp.SpecFrom == checkpoint.FromLive,
		HasRelease:   cp.Release != nil,
		WasSuspended: cp.Release.WasSuspended(),

		KeptOnUninstall: policy == helm.PolicyKeep,

		Revision:   cp.BootstrapRevision(),
		Warnings:   cp.Warnings(),
		Incomplete: cp.LeavesRemainder(),
		FromMirror: cp.MirrorNote(),
		Target:     steps.DescribeTarget(cp.Source.Log),

		HashMismatch: cp.HashMismatch,

		SuspendIntended:   cp.HasIntent(checkpoint.StepSuspend),
		DeleteIntended:    cp.HasIntent(checkpoint.StepDelete),
		ScaleDownIntended: cp.HasIntent(checkpoint.StepScaleDown),
		WriteIntended:     cp.HasIntent(checkpoint.StepWrite),
		DeleteAt:          cp.Steps[checkpoint.StepDelete].Time,
		ScaleDownAt:       cp.Steps[checkpoint.StepScaleDown].Time,
		WriteAt:           cp.Steps[checkpoint.StepWrite].Time,

		Written:         cp.Written,
		StoppedAt:       cp.StoppedAt.Time,
		StoppedFor:      time.Duration(cp.StoppedMilliseconds) * time.Millisecond,
		DowntimeSeconds: cp.DowntimeSeconds,
		WritesPlanned:   cp.PlannedWrites != nil,
		ReadBack:        cp.ReadBack,
		UndoRevision:    cp.UndoRevision,

		Outcome:       cp.Outcome,
		UninstallNote: cp.UninstallLeftovers,
		CleanupOnly:   cp.CleanupOnly,
	}

	if cp.GraceUntil != nil {
		facts.GraceUntil = cp.GraceUntil.Time
	}
	if cp.PlannedRollback != nil {
		facts.PlannedRollback = cp.PlannedRollback
		facts.Cause = cp.PlannedRollback.Cause
	}
	if cp.Rollback != nil {
		facts.RollbackAt = cp.Rollback.At.Time
		facts.Cause = cp.Rollback.Cause
	}
	if verified := cp.BootstrapVerified(); verified != nil {
		facts.Keys = verified.Keys
	}
	if cp.Staged.Pending() {
		facts.StagedKey = cp.Staged.Key
	}
	return facts
}

// observeSuperseded looks for a checkpoint that an earlier restore has kept. Such a checkpoint is obsolete once this
// restore has succeeded. The search waits until the lock is released.
func observeSuperseded(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	if cp == nil || !state.Terminal(rc.State) {
		return nil
	}
	// Terminal implies that the checkpoint has an outcome.
	restoredData := cp.Outcome.Succeeded && !cp.DryRun
	if !restoredData || rc.State.Lock.Mine {
		return nil
	}

	older, err := rc.Checkpoints.FindSuperseded(ctx, cp)
	if err != nil {
		return err
	}
	if older != nil {
		rc.State.Checkpoint.Superseded = checkpoint.Name(older.Job.UID)
	}
	return nil
}
