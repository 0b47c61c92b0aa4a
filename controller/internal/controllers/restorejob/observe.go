package restorejob

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/live"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// observe reads the current state. Only strategies and BackupClasses come from the cache: a deletion must not rest on stale data.
// Each part skips its requests while no rule depends on them.
func (r *Reconciler) observe(ctx context.Context, job *backupsv1alpha1.RestoreJob) (*steps.Context, error) {
	now := r.Now()
	rc := &steps.Context{
		Tools: &r.Tools, Job: job, State: state.Observed{Now: now, ActiveSince: r.Background.ActiveSince(now), Job: steps.ObserveJob(job)},
	}
	var err error
	if rc.Checkpoint, err = r.Checkpoints.Get(ctx, job.UID); err != nil {
		return nil, err
	}
	observeCheckpoint(rc)
	if rc.State.StatusCleared() {
		return rc, nil
	}
	if err := observeNamespace(ctx, rc); err != nil {
		return nil, err
	}
	if rc.Checkpoint == nil {
		if err := observeRequest(ctx, rc); err != nil {
			return nil, err
		}
	}
	if rc.Application() == "" {
		return rc, nil
	}
	for _, observe := range []steps.Action{
		steps.ObserveCluster, observeRelease, observeSpec, replace.ObserveLeftovers, replace.ObserveMembers, steps.ObserveReport,
		replace.ObserveAPIServers, observeLock, observeSuperseded, live.Observe, replace.ObserveFence, observeSnapshots,
		steps.ObserveControlPlanes,
	} {
		if err := observe(ctx, rc); err != nil {
			return nil, err
		}
	}
	return rc, nil
}

// observePartial reads only the job's checkpoint and lock. It is the fallback when observe fails, and is enough to end a restore that has
// nothing to undo. State.Partial is false if even these cannot be read.
func (r *Reconciler) observePartial(ctx context.Context, job *backupsv1alpha1.RestoreJob) *steps.Context {
	bare := steps.Context{
		Tools: &r.Tools, Job: job, State: state.Observed{Now: r.Now(), Job: steps.ObserveJob(job),
			Lock: state.Lock{Limit: cmp.Or(r.QueueLimit, lock.DefaultQueueLimit)}},
	}
	rc := bare
	if err := observeCheckpointAndLock(ctx, &rc); err != nil {
		return &bare
	}
	rc.State.Partial = true
	return &rc
}

func observeCheckpointAndLock(ctx context.Context, rc *steps.Context) (err error) {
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
	rc.State.Lock.Mine, rc.State.Lock.FenceMine = rc.Lock.Holder != nil && rc.Lock.Holder.UID == rc.Job.UID, replace.OwnsFence(rc)
	if rc.Checkpoint.Safety != nil {
		steps.SafetyFromCheckpoint(&rc.State.Safety, rc.Checkpoint.Safety)
	}
	observeCheckpoint(rc)
	return nil
}

func observeNamespace(ctx context.Context, rc *steps.Context) error {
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

func observeCheckpoint(rc *steps.Context) {
	cp := rc.Checkpoint
	if cp == nil {
		return
	}
	if rc.Method = replace.Method; cp.Live() {
		rc.Method = live.Method
	}
	f := &state.Checkpoint{
		Timeout: seconds(cp.TimeoutSeconds), SHA256: cp.SHA256, Revision: cp.BootstrapRevision(), Backup: rc.BackupName(),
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
	f.WritesPlanned = cp.PlannedWrites != nil
	f.ReadBack = cp.ReadBack
	f.ScaleDownAt, f.StoppedAt = cp.Steps[checkpoint.StepScaleDown].Time, cp.StoppedAt.Time
	f.DowntimeSeconds, f.StoppedFor = cp.DowntimeSeconds, time.Duration(cp.StoppedMilliseconds)*time.Millisecond
	if cp.GraceUntil != nil {
		f.GraceUntil = cp.GraceUntil.Time
	}
	f.FromMirror, f.Warnings, f.Target = cp.MirrorNote(), cp.Warnings(), steps.DescribeTarget(cp.Source.Log)
	f.Incomplete = cp.LeavesRemainder()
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
	if c := meta.FindStatusCondition(rc.Job.Status.Conditions, backupsv1alpha1.ConditionCaptured); c != nil &&
		c.Message == capturedMessage(rc) {
		rc.State.Job.CapturedDigest = f.SHA256
	}
}

// observeSuperseded looks for the checkpoint of an earlier restore, once this one has succeeded and released the lock.
func observeSuperseded(ctx context.Context, rc *steps.Context) error {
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
func observeSnapshots(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	if cp == nil {
		return nil
	}
	rc.State.Working = rc.Background.Running(rc.Job.UID)
	rc.State.Gates.Verified, rc.State.Gates.Staged = cp.Verified != nil, cp.Staged.Stored() || cp.Live()
	rc.State.Recovery.Unresolved = state.Reversible(rc.State) && (cp.HasRecoveryTarget() && cp.Source.Log == nil || cp.SearchesDeletion())
	for _, observe := range []steps.Action{steps.ObserveQuorum, steps.ObserveRecovery, steps.ObserveSafety, replace.ObserveVolumes} {
		if err := observe(ctx, rc); err != nil {
			return err
		}
	}
	if cp.Verified == nil || !state.Reversible(rc.State) {
		return nil
	}
	problem, err := rc.CheckReview(ctx)
	if problem == nil && err == nil {
		problem, err = rc.Method.Check(ctx, rc)
	}
	rc.State.Refusal = problem
	return err
}

// observeLock reads the application's Lease.
func observeLock(ctx context.Context, rc *steps.Context) error {
	application := rc.Application()
	l, err := rc.Locks.Get(ctx, rc.Job.Namespace, application)
	if err != nil {
		return err
	}
	rc.Lock = l
	f := state.Lock{Namespace: rc.Job.Namespace, Name: lock.Name(application), Fence: l.Fence != nil}
	f.Limit = cmp.Or(rc.QueueLimit, lock.DefaultQueueLimit)
	if l.Fence != nil {
		f.FencedAt = l.Fence.Since
		f.Fenced, f.FenceMine = rc.Checkpoint != nil && *l.Fence == replace.DesiredFence(rc, l.Fence), replace.OwnsFence(rc)
	}
	if state.Terminal(rc.State) {
		f.Mine = l.Holder != nil && l.Holder.UID == rc.Job.UID
		rc.State.Lock = f
		return nil
	}
	verdict, err := rc.Locks.Evaluate(ctx, l, lock.RestoreClaim(rc.Job), func() ([]lock.Claim, error) {
		return lock.RestoreClaims(ctx, rc.Reader, rc.Job.Namespace, application)
	})
	f.Mine, f.Ahead = verdict.Held, verdict.BlockedBy
	rc.State.Lock = f
	return err
}

// observeRelease reads the HelmRelease that the cluster belongs to. After the end, only a job that lost its checkpoint may still hold it.
func observeRelease(ctx context.Context, rc *steps.Context) error {
	if rc.Checkpoint != nil && state.Terminal(rc.State) {
		return nil
	}
	name, elsewhere := releaseName(rc)
	if elsewhere != "" {
		if held, err := suspendedElsewhere(ctx, rc, elsewhere); err != nil || !held {
			rc.State.Release = &observed.Release{Name: name, ForeignRelease: elsewhere}
			return err
		}
	}
	u := fluxv2.WholeRelease()
	err := rc.Reader.Get(ctx, rc.Key(name), u)
	recorded := rc.Checkpoint != nil && rc.Checkpoint.Release != nil
	if gone := apierrors.IsNotFound(err) && !kindNotServed(err); gone || (kindNotServed(err) && !recorded) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the HelmRelease: %w", err)
	}
	rc.Release = &flux.Release{Object: u}
	if rc.Release.Typed, err = flux.TypedRelease(u); err != nil {
		return err
	}
	rc.State.Release = flux.Observe(rc.Release, rc.Cluster, rc.Job.UID)
	if rc.Checkpoint != nil {
		rc.State.Release.Busy = flux.IsBusy(rc.Release.Typed, rc.Checkpoint.Steps[checkpoint.StepSuspend].Time, rc.State.Now)
	}
	return nil
}

// releaseName returns the recorded HelmRelease, else the one in the cluster's Flux labels, else the application's name. Tenants can edit
// the labels, so a release in another namespace is only returned as elsewhere.
func releaseName(rc *steps.Context) (name, elsewhere string) {
	if rc.Checkpoint != nil && rc.Checkpoint.Release != nil {
		return rc.Checkpoint.Release.Name, ""
	}
	name = rc.Application()
	if rc.Cluster == nil || rc.State.Ours() {
		return name, ""
	}
	labels := rc.Cluster.GetLabels()
	labelled, namespace := labels[fluxv2.LabelName], labels[fluxv2.LabelNamespace]
	switch {
	case labelled == "":
		return name, ""
	case namespace != rc.Job.Namespace:
		return name, namespace + "/" + labelled
	}
	return labelled, ""
}

// suspendedElsewhere reports whether a release in another namespace installs into this one, is suspended, and would leave the restored
// cluster alone. Such a release is never changed.
func suspendedElsewhere(ctx context.Context, rc *steps.Context, elsewhere string) (bool, error) {
	namespace, name, _ := strings.Cut(elsewhere, "/")
	u := fluxv2.WholeRelease()
	if err := rc.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, u); err != nil {
		if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
			return false, nil
		}
		return false, fmt.Errorf("read HelmRelease %s: %w", elsewhere, err)
	}
	hr, err := flux.TypedRelease(u)
	if err != nil {
		return false, err
	}
	safe := flux.Observe(&flux.Release{Object: u, Typed: hr}, rc.Cluster, rc.Job.UID).Unsafe == ""
	return safe && hr.Spec.Suspend && hr.Spec.TargetNamespace == rc.Job.Namespace && !flux.IsBusy(hr, time.Time{}, rc.State.Now), nil
}

// kindNotServed reports whether the API server does not serve the kind. Discovery may be incomplete, so the object may still exist.
func kindNotServed(err error) bool {
	return meta.IsNoMatchError(err) || (apierrors.IsNotFound(err) &&
		apierrors.HasStatusCause(err, metav1.CauseTypeUnexpectedServerResponse))
}

func seconds(n int64) time.Duration { return time.Duration(n) * time.Second }
