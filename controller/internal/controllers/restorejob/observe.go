package restorejob

import (
	"cmp"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// observe reads the current state. Only strategies and BackupClasses come from the cache: a deletion must not rest on stale data.
// Each part skips its requests while no rule depends on them.
func (t *Tools) observe(ctx context.Context, job *backupsv1alpha1.RestoreJob) (*reconcileContext, error) {
	now := t.Now()
	rc := &reconcileContext{
		Tools: t, Job: job, State: state.Observed{Now: now, ActiveSince: t.Background.ActiveSince(now), Job: observeJob(job)},
	}
	var err error
	if rc.Checkpoint, err = t.Checkpoints.Get(ctx, job.UID); err != nil {
		return nil, err
	}
	rc.observeCheckpoint()
	if rc.State.StatusCleared() {
		return rc, nil
	}
	if err := rc.observeNamespace(ctx); err != nil {
		return nil, err
	}
	if rc.Checkpoint == nil {
		if err := rc.observeRequest(ctx); err != nil {
			return nil, err
		}
	}
	if rc.application() == "" {
		return rc, nil
	}
	for _, observe := range []func(context.Context) error{
		rc.observeCluster, rc.observeRelease, rc.observeSpec, rc.observeLeftovers, rc.observeMembers, rc.observeReport,
		rc.observeAPIServers, rc.observeLock, rc.observeSuperseded, rc.observeScope, rc.observeFence, rc.observeSnapshots,
		rc.observeControlPlanes,
	} {
		if err := observe(ctx); err != nil {
			return nil, err
		}
	}
	return rc, nil
}

// observePartial reads only the job's checkpoint and lock. It is the fallback when observe fails, and is enough to end a restore that has
// nothing to undo. State.Partial is false if even these cannot be read.
func (t *Tools) observePartial(ctx context.Context, job *backupsv1alpha1.RestoreJob) *reconcileContext {
	bare := reconcileContext{
		Tools: t, Job: job, State: state.Observed{Now: t.Now(), Job: observeJob(job), Lock: state.Lock{Limit: t.queueLimit()}},
	}
	rc := bare
	if err := rc.observeCheckpointAndLock(ctx); err != nil {
		return &bare
	}
	rc.State.Partial = true
	return &rc
}

func (rc *reconcileContext) observeCheckpointAndLock(ctx context.Context) (err error) {
	if rc.Checkpoint, err = rc.Checkpoints.Get(ctx, rc.Job.UID); err != nil {
		return err
	}
	if rc.Checkpoint == nil {
		options, _ := state.OptionsOf(rc.Job, "") // the timeout is valid in any case
		rc.State.Request = &state.Request{Timeout: seconds(options.TimeoutSeconds)}
		return nil
	}
	if rc.Lock, err = rc.Locks.Get(ctx, rc.Job.Namespace, rc.Checkpoint.Application); err != nil {
		return err
	}
	source, f := rc.Checkpoint.Source, &rc.State.Lock
	f.Mine = rc.Lock.Holder != nil && rc.Lock.Holder.UID == rc.Job.UID
	f.FenceMine = rc.Lock.Fence != nil && rc.Lock.Fence.Source == fencedSource(source, artifact.PreparedKey(source.Key, string(rc.Job.UID)))
	if rc.Checkpoint.Safety != nil {
		safetyFromCheckpoint(&rc.State.Safety, rc.Checkpoint.Safety)
	}
	rc.observeCheckpoint()
	return nil
}

func observeJob(job *backupsv1alpha1.RestoreJob) state.Job {
	f := state.Job{
		Deleting:           !job.DeletionTimestamp.IsZero(),
		Finalizer:          controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer),
		CozystackFinalizer: hasCozystackFinalizer(job),
		Phase:              job.Status.Phase,
		CreatedAt:          job.CreationTimestamp.Time,
		Deleted:            meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionDeleted) != nil,
		Reported:           meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionReported),
		Serving:            meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionServing),
		RollbackShown:      meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionRolledBack) != nil,
	}
	f.Reconciling = meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionReconciling)
	switch ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady); {
	case ready == nil:
	case f.Reconciling:
		f.LastMessage = ready.Message
	default:
		f.EndReason, f.Succeeded, f.EndMessage = ready.Reason, ready.Status == metav1.ConditionTrue, ready.Message
	}
	if uid := job.Annotations[backupsv1alpha1.AnnotationRunAs]; uid != string(job.UID) {
		f.CopyOf = uid
	} else {
		f.Ran = uid != "" && !f.Finalizer
	}
	if job.Status.StartedAt != nil {
		f.StartedAt = job.Status.StartedAt.Time
	}
	return f
}

func hasCozystackFinalizer(o client.Object) bool {
	return controllerutil.ContainsFinalizer(o, backupsv1alpha1.CozystackCleanupFinalizer) ||
		controllerutil.ContainsFinalizer(o, backupsv1alpha1.CozystackVeleroCleanupFinalizer)
}

func (rc *reconcileContext) observeNamespace(ctx context.Context) error {
	if state.Terminal(rc.State) {
		return nil
	}
	ns := apis.Metadata(corev1.SchemeGroupVersion.WithKind("Namespace"))
	if err := rc.Reader.Get(ctx, types.NamespacedName{Name: rc.Job.Namespace}, ns); err != nil {
		return fmt.Errorf("read the namespace: %w", err)
	}
	rc.State.Namespace.Terminating = !ns.DeletionTimestamp.IsZero()
	return nil
}

func (rc *reconcileContext) observeCheckpoint() {
	cp := rc.Checkpoint
	if cp == nil {
		return
	}
	f := &state.Checkpoint{
		Timeout: seconds(cp.TimeoutSeconds), SHA256: cp.SHA256, Revision: cp.BootstrapRevision(), Backup: rc.Job.Spec.BackupRef.Name,
		SuspendIntended: cp.HasIntent(checkpoint.StepSuspend), DeleteIntended: cp.HasIntent(checkpoint.StepDelete),
		HasRelease: cp.Release != nil, WasSuspended: cp.Release.WasSuspended(),
		Options: cp.Options, Outcome: cp.Outcome, FromLive: cp.SpecFrom == checkpoint.FromLive,
	}
	_, f.UnsavedWait = rc.Background.Waiting(rc.Job.UID)
	f.Waited = seconds(cp.WaitedSeconds) + f.UnsavedWait
	replicas, set := clusterspec.NestedInt(cp.Cluster, "spec", "replicas")
	f.ZeroReplicas = set && replicas == 0
	f.DeleteAt = cp.Steps[checkpoint.StepDelete].Time
	f.ScaleDownIntended, f.WriteIntended = cp.HasIntent(checkpoint.StepScaleDown), cp.HasIntent(checkpoint.StepWrite)
	f.WriteAt, f.Written = cp.Steps[checkpoint.StepWrite].Time, cp.Written
	f.ScaleDownAt, f.StoppedAt = cp.Steps[checkpoint.StepScaleDown].Time, cp.StoppedAt.Time
	f.DowntimeSeconds, f.StoppedFor = cp.DowntimeSeconds, time.Duration(cp.StoppedMilliseconds)*time.Millisecond
	if cp.GraceUntil != nil {
		f.GraceUntil = cp.GraceUntil.Time
	}
	f.FromMirror, f.Warnings, f.Target = cp.MirrorNote(), cp.Warnings(), describeTarget(cp.Source.Log)
	oldUID, oldClusterID := cp.ClusterToDelete()
	f.OldUID, f.OldClusterID = string(oldUID), oldClusterID
	f.UninstallNote, f.CleanupOnly = cp.UninstallLeftovers, cp.CleanupOnly
	if b := cp.Rollback; b != nil {
		f.RollbackAt, f.Cause = b.At.Time, b.Cause
	}
	if verified := cp.BootstrapVerified(); verified != nil {
		f.Keys = verified.Keys
	}
	if cp.Staged.Pending() {
		f.StagedKey = cp.Staged.Key
	}
	rc.State.Checkpoint = f
	if c := meta.FindStatusCondition(rc.Job.Status.Conditions, backupsv1alpha1.ConditionCaptured); c != nil && c.Message == rc.captured() {
		rc.State.Job.CapturedDigest = f.SHA256
	}
}

// observeSuperseded looks for the checkpoint of an earlier restore, once this one has succeeded and released the lock.
func (rc *reconcileContext) observeSuperseded(ctx context.Context) error {
	cp := rc.Checkpoint
	if cp == nil || !state.Terminal(rc.State) || !cp.Outcome.Succeeded || cp.DryRun || rc.State.Lock.Mine {
		return nil
	}
	older, err := rc.Checkpoints.FindSuperseded(ctx, cp)
	if older != nil {
		rc.State.Checkpoint.Superseded = checkpoint.Name(older.Job.UID)
	}
	return err
}

// observeSnapshots reads how far verification, staging and the safety snapshot are, and runs the checks that need a verified snapshot.
func (rc *reconcileContext) observeSnapshots(ctx context.Context) error {
	cp := rc.Checkpoint
	if cp == nil {
		return nil
	}
	rc.State.Working = rc.Background.Running(rc.Job.UID)
	rc.State.Gates.Verified, rc.State.Gates.Staged = cp.Verified != nil, cp.Staged.Stored() || cp.Live()
	rc.State.Recovery.Unresolved = state.Reversible(rc.State) && cp.HasRecoveryTarget() && cp.Source.Log == nil
	for _, observe := range []func(context.Context) error{rc.observeQuorum, rc.observeRecovery, rc.observeSafety, rc.observeVolumes} {
		if err := observe(ctx); err != nil {
			return err
		}
	}
	if cp.Verified == nil || !state.Reversible(rc.State) {
		return nil
	}
	if problem, err := rc.checkReview(ctx); problem != nil || err != nil {
		rc.State.Refusal = problem
		return err
	}
	if cp.Live() {
		rc.State.Refusal = checkLive(cp)
		return nil
	}
	var err error
	rc.State.Refusal, err = rc.checkReplace(ctx)
	return err
}

func (rc *reconcileContext) observeCluster(ctx context.Context) error {
	u, err := lineage.RunningCluster(ctx, rc.Reader, rc.Job.Namespace, rc.application())
	if u == nil {
		return err
	}
	rc.Cluster = u
	rc.State.Cluster = clusterState(u, rc.Job.UID)
	if rc.Checkpoint == nil {
		rc.observeHistory()
	} else {
		rc.observeFailedCluster()
		rc.State.Cluster.RestoreListed = clusterspec.InHistory(u, rc.Checkpoint)
		rc.State.Cluster.Captured = clusterspec.MatchesCapture(u, rc.Checkpoint.Cluster)
		rc.State.Cluster.FieldsOwned = clusterspec.HasDesiredManagedFields(u, rc.Checkpoint)
		rc.State.Cluster.DeadlineRaised = clusterspec.DeadlineRaised(u, rc.Checkpoint)
	}
	return nil
}

func clusterState(u *unstructured.Unstructured, job types.UID) *observed.Cluster {
	f := &observed.Cluster{
		UID: string(u.GetUID()), Deleting: u.GetDeletionTimestamp() != nil, Finalizers: u.GetFinalizers(),
		CreatedAt:    u.GetCreationTimestamp().Time,
		CreatedByJob: u.GetAnnotations()[backupsv1alpha1.AnnotationRestoredBy] == string(job),
	}
	f.ClusterID = members.ClusterID(u)
	f.SourceKey, _, _ = unstructured.NestedString(u.Object, "spec", "bootstrap", "restore", "source", "s3", "key")
	f.Replicas, _ = clusterspec.NestedInt(u.Object, "spec", "replicas")
	f.ReadyMembers, _ = clusterspec.NestedInt(u.Object, "status", "readyMembers")
	if f.QuotaBytes, _ = clusterspec.NestedInt(u.Object, "spec", "options", "quotaBackendBytes"); f.QuotaBytes <= 0 {
		f.QuotaBytes = specdiff.DefaultQuota
	}
	readConditions(f, u)
	return f
}

func readConditions(f *observed.Cluster, u *unstructured.Unstructured) {
	conditions, _, _ := unstructured.NestedSlice(u.Object, "status", "conditions")
	for _, c := range conditions {
		condition, ok := c.(map[string]any)
		if !ok {
			continue
		}
		observed, _ := clusterspec.NestedInt(condition, "observedGeneration")
		kind, value, reason := condition["type"], condition["status"], condition["reason"]
		if kind == etcdv1alpha2.ConditionProgressing && value == "False" && reason == etcdv1alpha2.ReasonReconciled &&
			observed == u.GetGeneration() {
			f.Reconciled = true
		}
		message, _ := condition["message"].(string)
		switch reason {
		case etcdv1alpha2.ReasonBootstrapFailed:
			f.BootstrapFailed = cmp.Or(message, etcdv1alpha2.ReasonBootstrapFailed)
		case etcdv1alpha2.ReasonClusterUnreachable:
			f.Unreachable = status.Brief(message)
		}
	}
}

// observeHistory checks whether a job of the same name has already restored the same Backup into the cluster. A dry run may be repeated.
func (rc *reconcileContext) observeHistory() {
	if rc.Request == nil || rc.Request.Options.DryRun || rc.Cluster.GetDeletionTimestamp() != nil {
		return
	}
	asked := clusterspec.HistoryEntry{Job: rc.Job.Name, BackupUID: rc.Request.Backup.UID}
	for _, m := range clusterspec.History(rc.Cluster) {
		if m.Same(asked) {
			rc.State.Request.RestoredAt = m.At.Time
		}
	}
}

// observeFailedCluster distinguishes the cluster of a rollback from the failed one. Both have this restore's annotation.
func (rc *reconcileContext) observeFailedCluster() {
	f, cp := rc.State.Cluster, rc.Checkpoint
	if cp.Rollback == nil || !f.CreatedByJob {
		return
	}
	f.CreatedByJob = f.UID != string(cp.Rollback.FailedUID) && f.SourceKey == cp.BootstrapSource().Key
	f.Failed = !f.CreatedByJob
}
