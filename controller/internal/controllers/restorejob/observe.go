package restorejob

import (
	"cmp"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/live"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// observe reads the current state. It reads from the API server, because a deletion must not rest on stale data. Only
// strategies and BackupClasses come from the cache. Each part skips its requests while no rule depends on them.
func (r *Reconciler) observe(ctx context.Context, job *backupsv1alpha1.RestoreJob) (*steps.Context, error) {
	now := r.Now()
	rc := &steps.Context{
		Tools: &r.Tools,
		Job:   job,
		State: state.Observed{Now: now, ActiveSince: r.Background.ActiveSince(now), Job: steps.ObserveJob(job)},
	}

	cp, err := r.Checkpoints.Get(ctx, job.UID)
	if err != nil {
		return nil, err
	}
	rc.Checkpoint = cp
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
		return rc, nil // Everything else belongs to the application.
	}

	// The order matters, because later parts use what earlier parts have read.
	err = runObservers(ctx, rc,
		steps.ObserveCluster,
		observeRelease,
		observeSpec,
		replace.ObserveLeftovers,
		replace.ObserveMembers,
		steps.ObserveReport,
		replace.ObserveAPIServers,
		observeLock,
		observeSuperseded,
		live.Observe,
		observeScopeOfSource,
		steps.ObserveMarks,
		replace.ObserveFence,
		observeSnapshots,
		steps.ObserveControlPlanes,
		steps.ObserveScaleDownRefusal,
		steps.ObserveUndo,
	)
	if err != nil {
		return nil, err
	}
	if steps.AboutToSucceed(rc.State, Decide) {
		steps.ObserveTarget(ctx, rc)
	}
	return rc, nil
}

// runObservers reads parts of the state in order, and stops at the first error.
func runObservers(ctx context.Context, rc *steps.Context, observers ...steps.Action) error {
	for _, observe := range observers {
		if err := observe(ctx, rc); err != nil {
			return err
		}
	}
	return nil
}

// observePartial reads only the job's checkpoint and lock. It is the fallback when observe fails, and is enough to end
// a restore that has nothing to undo. State.Partial is true if it has read both. If either read fails, the result has
// only the job itself.
func (r *Reconciler) observePartial(ctx context.Context, job *backupsv1alpha1.RestoreJob) *steps.Context {
	jobOnly := steps.Context{
		Tools: &r.Tools,
		Job:   job,
		State: state.Observed{
			Now:  r.Now(),
			Job:  steps.ObserveJob(job),
			Lock: state.Lock{Limit: cmp.Or(r.QueueLimit, lock.DefaultQueueLimit)},
		},
	}

	// The reads fill a copy, so that a failure leaves nothing half read.
	partial := jobOnly
	if err := observeCheckpointAndLock(ctx, &partial); err != nil {
		return &jobOnly
	}
	partial.State.Partial = true
	return &partial
}

func observeCheckpointAndLock(ctx context.Context, rc *steps.Context) error {
	cp, err := rc.Checkpoints.Get(ctx, rc.Job.UID)
	if err != nil {
		return err
	}
	if cp == nil {
		options, _ := joboptions.Of(rc.Job, noDefaultMethod) // The timeout is usable even if options are invalid.
		rc.State.Request = &state.Request{Timeout: seconds(options.TimeoutSeconds)}
		return nil
	}
	rc.Checkpoint = cp

	rc.Lock, err = rc.Locks.Get(ctx, rc.Job.Namespace, cp.Application)
	if err != nil {
		return err
	}
	rc.State.Lock.Mine = holdsLock(rc)
	rc.State.Lock.FenceMine = replace.OwnsFence(rc)

	if cp.Safety != nil {
		steps.SafetyFromCheckpoint(&rc.State.Safety, cp.Safety)
	}
	observeCheckpoint(rc)
	return nil
}

func observeNamespace(ctx context.Context, rc *steps.Context) error {
	if state.Terminal(rc.State) {
		return nil
	}

	namespace := apis.Metadata(corev1.SchemeGroupVersion.WithKind("Namespace"))
	if err := rc.Uncached.Get(ctx, types.NamespacedName{Name: rc.Job.Namespace}, namespace); err != nil {
		return fmt.Errorf("read the namespace: %w", err)
	}
	rc.State.Namespace = state.Namespace{Name: rc.Job.Namespace, Terminating: !namespace.DeletionTimestamp.IsZero()}
	return nil
}

// observeSnapshots reads how far the recovery target, the verification, the staging and the safety snapshot are. It
// also runs the checks that need a verified snapshot.
func observeSnapshots(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	if cp == nil {
		return nil
	}

	rc.State.Working = rc.Background.Running(rc.Job.UID)
	rc.State.Gates.Verified = cp.Verified != nil
	rc.State.Gates.Staged = cp.Staged.Stored() || cp.Live() // A live restore stages nothing.

	targetNotPinned := cp.HasRecoveryTarget() && cp.Source.Log == nil
	needsResolving := targetNotPinned || cp.SearchesDeletion()
	rc.State.Recovery.Unresolved = needsResolving && state.Reversible(rc.State)

	err := runObservers(ctx, rc,
		steps.ObserveQuorum, steps.ObserveRecovery, steps.ObserveSafety, replace.ObserveVolumes,
		replace.ObserveDownload)
	if err != nil {
		return err
	}

	if cp.Verified == nil || !state.Reversible(rc.State) {
		return nil
	}
	if err := rc.Collect(rc.CheckReview(ctx)); err != nil {
		return err
	}
	if err := rc.Method.Check(ctx, rc); err != nil {
		return err
	}
	return rc.Collect(nil, rc.CheckSafetyDestination(ctx))
}

// observeLock reads the application's Lease, which stores the lock and the fence. The fence makes an admission policy
// refuse an empty EtcdCluster. Until the job has ended, observeLock also finds the job's place in the queue.
func observeLock(ctx context.Context, rc *steps.Context) error {
	application := rc.Application()
	current, err := rc.Locks.Get(ctx, rc.Job.Namespace, application)
	if err != nil {
		return err
	}
	rc.Lock = current

	facts := state.Lock{
		Namespace: rc.Job.Namespace,
		Name:      lock.Name(application),
		Limit:     cmp.Or(rc.QueueLimit, lock.DefaultQueueLimit),
	}
	if fence := current.Fence; fence != nil {
		facts.Fence = true
		facts.FencedAt = fence.Since
		facts.Fenced = rc.Checkpoint != nil && *fence == replace.DesiredFence(rc, fence)
		facts.FenceMine = replace.OwnsFence(rc)
	}

	// A job that has ended only releases the lock, so it needs no place in the queue.
	if state.Terminal(rc.State) {
		facts.Mine = holdsLock(rc)
		rc.State.Lock = facts
		return nil
	}

	listQueue := func() ([]lock.Claim, error) {
		restores, err := lock.RestoreClaimsWith(ctx, rc.Uncached, rc.Job.Namespace, application, sameScopeAs(rc.Job))
		if err != nil {
			return nil, err
		}
		requests, err := lock.StartedRequestClaims(ctx, rc.Uncached, rc.Job.Namespace, application)
		return append(restores, requests...), err
	}
	verdict, err := rc.Locks.Evaluate(ctx, current, lock.RestoreClaim(rc.Job), listQueue)
	if err != nil {
		return err
	}
	facts.Mine = verdict.Held
	facts.Ahead = verdict.BlockedBy
	rc.State.Lock = facts
	return nil
}

// sameScopeAs selects the jobs that write the same keys as a job. They wait for the same restores of Cozystack's, and
// must keep their order afterwards.
func sameScopeAs(job *backupsv1alpha1.RestoreJob) func(*backupsv1alpha1.RestoreJob) bool {
	return func(other *backupsv1alpha1.RestoreJob) bool {
		a, _ := joboptions.Of(job, noDefaultMethod)
		b, _ := joboptions.Of(other, noDefaultMethod)
		ofRequest := job.Annotations[backupsv1alpha1.AnnotationGeneratedJob] == job.Name
		neverWaits := a.DryRun || ofRequest
		return !neverWaits && a.ControlPlane == b.ControlPlane && a.Prefix == b.Prefix
	}
}

func holdsLock(rc *steps.Context) bool {
	return rc.Lock.Holder != nil && rc.Lock.Holder.UID == rc.Job.UID
}

func seconds(n int64) time.Duration { return time.Duration(n) * time.Second }
