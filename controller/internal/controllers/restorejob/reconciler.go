// Package restorejob reconciles RestoreJobs. The method Replace deletes the EtcdCluster and recreates it from a
// snapshot. The method Live writes keys back into the running etcd.
//
// rules.go has the order of all steps. Packages replace and live have the steps of one method, and package steps has
// the steps that both methods share. This package reads the state that the rules decide on, and writes the status.
// STATES.md describes every rule, and defines terms such as checkpoint, intent, fence and staged.
package restorejob

import (
	"context"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Tools are the dependencies of a restore.
type Tools = steps.Tools

type restoreOperation = statemachine.Operation[*backupsv1alpha1.RestoreJob, state.Observed, *steps.Context, steps.Detail]

// Reconciler reconciles RestoreJobs.
type Reconciler struct {
	Tools
	// Leases is an optional cache whose Lease events requeue waiting jobs.
	Leases cache.Cache
	// Concurrency is the number of concurrent reconciles. The default is 1.
	Concurrency int

	once      sync.Once
	operation restoreOperation
}

// Reconcile observes one RestoreJob, runs at most one action and updates the status.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.buildOperation)

	ignored, err := r.isForOtherKind(ctx, req.NamespacedName)
	if err != nil {
		return ctrl.Result{}, err
	}
	if ignored {
		return ctrl.Result{}, nil
	}
	return r.operation.Reconcile(ctx, req)
}

func (r *Reconciler) buildOperation() {
	r.operation = restoreOperation{
		Client:       r.Client,
		Now:          r.Now,
		Table:        Table,
		Observe:      r.observeOrPartial,
		New:          func() *backupsv1alpha1.RestoreJob { return &backupsv1alpha1.RestoreJob{} },
		Status:       statusFields,
		Uncached:     &r.Uncached,
		Skip:         Finished,
		Ended:        state.Terminal,
		Deadline:     deadlineOnceStarted,
		RetryForever: true,
		OnDeleted: func(ctx context.Context, job types.NamespacedName) {
			metrics.ForgetTenant(ctx, r.Uncached, job.Namespace)
		},

		BeforeAction:  r.refreshBeforePatch,
		OnActionError: onActionError,
		Cause:         func(rc *steps.Context, d steps.Decision) string { return rc.Cause(d.Message) },

		UpdateStatus:     updateStatus,
		Message:          r.statusMessage,
		AfterStatusPatch: r.emitEvents,

		OnObserveError:  onObserveError,
		ObserveDeadline: deadlineWhileUnreadable,
		Abandon:         abandonUnreadable,
	}
}

// statusFields points the state machine to the fields of a job's status.
func statusFields(job *backupsv1alpha1.RestoreJob) statemachine.Status {
	return statemachine.Status{
		Phase:       (*string)(&job.Status.Phase),
		Phases:      statemachine.JobPhases,
		StartedAt:   &job.Status.StartedAt,
		CompletedAt: &job.Status.CompletedAt,
		Message:     &job.Status.Message,
		Conditions:  &job.Status.Conditions,
	}
}

// deadlineOnceStarted returns the deadline of a restore, or the zero time if the restore has not started.
func deadlineOnceStarted(s state.Observed) time.Time {
	if s.Job.StartedAt.IsZero() {
		return time.Time{}
	}
	return s.Deadline()
}

// observeOrPartial observes the state. If that fails, it returns the error together with a partial state, which has at
// most the job's checkpoint and lock.
func (r *Reconciler) observeOrPartial(
	ctx context.Context, job *backupsv1alpha1.RestoreJob,
) (state.Observed, *steps.Context, error) {
	rc, err := r.observe(ctx, job)
	if err != nil {
		rc = r.observePartial(ctx, job)
	}
	return rc.State, rc, err
}

// refreshBeforePatch reads the EtcdCluster and the HelmRelease again before an action patches them, and checks that the
// same rule still applies.
//
// A reconcile may wait long for members, while the operator and Flux write these objects often. A patch that is based
// on the first read could therefore conflict every time.
func (r *Reconciler) refreshBeforePatch(ctx context.Context, rc *steps.Context, d steps.Decision) error {
	if !d.Detail.Refresh {
		return nil
	}

	// If an object is gone, the reads below leave its fields unchanged. So the fields are cleared first.
	fresh := *rc
	fresh.Cluster = nil
	fresh.State.Cluster = nil
	fresh.Release = nil
	fresh.State.Release = nil
	if err := runObservers(ctx, &fresh, steps.ObserveCluster, observeRelease); err != nil {
		return err
	}

	if current := Decide(fresh.State); current.Rule != d.Rule {
		return fault.Conflictf(d.Reason, "the state changed after rule %s was chosen: rule %s applies now",
			d.Rule, current.Rule)
	}
	*rc = fresh
	return nil
}

// Finished reports whether a job needs no more reconciles.
func Finished(job *backupsv1alpha1.RestoreJob) bool { return steps.Finished(job) }

// Started returns a job and the driver that started it. It returns no job if the job cannot be read, or is for another
// kind of application.
//
// A restore that this controller started runs to its end even if Cozystack's built-in driver appears, because only this
// controller can recreate a cluster that it deleted.
func (r *Reconciler) Started(ctx context.Context, key types.NamespacedName) (client.Object, cozystack.JobOwner) {
	job := &backupsv1alpha1.RestoreJob{}
	if err := r.Client.Get(ctx, key, job); err != nil {
		return nil, cozystack.Unclaimed
	}

	owner := cozystack.RestoreJobOwner(job)
	if owner == cozystack.Unclaimed || owner == cozystack.OtherDriver {
		ignored, err := r.isForOtherKind(ctx, key)
		if err != nil {
			return nil, cozystack.Unclaimed
		}
		if ignored {
			return nil, cozystack.Unclaimed
		}
	}
	return job, owner
}

// isForOtherKind reports whether a RestoreJob is for another kind of application than etcd, so that this controller
// must ignore it. The job's Backup shows the kind, or else the job's target does.
func (r *Reconciler) isForOtherKind(ctx context.Context, key types.NamespacedName) (bool, error) {
	job := &backupsv1alpha1.RestoreJob{}
	if err := r.Client.Get(ctx, key, job); err != nil {
		return false, nil //nolint:nilerr // the reconcile reports the same error
	}
	if job.IsDelegated() {
		return true, nil // Package delegation runs the jobs of Kubernetes applications.
	}
	if Finished(job) || claimedByThisController(job) {
		return false, nil
	}

	if name := job.Spec.BackupRef.Name; backupsv1alpha1.PossibleName(name) {
		backup := &backupsv1alpha1.Backup{}
		err := r.Uncached.Get(ctx, types.NamespacedName{Namespace: job.Namespace, Name: name}, backup)
		if err == nil {
			return isOtherKind(backup.Spec.ApplicationRef), nil
		}
		if !apierrors.IsNotFound(err) {
			return false, fmt.Errorf("read Backup %q, to find the kind of the application: %w", name, err)
		}
	}

	// A delegate is the job that package delegation creates to restore one control plane. Its target is a Kubernetes
	// application, but it restores an etcd, so its target must not decide here.
	target := job.Spec.TargetApplicationRef
	if target != nil && !backupsv1alpha1.IsDelegateName(job.Name) {
		return isOtherKind(*target), nil
	}

	// The kind is unknown, so this controller takes the job and fails it with BackupNotFound. It ignores a job that is
	// being deleted, because the finalizers may be another driver's. The exception is a job that it has already failed.
	ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady)
	alreadyFailedHere := ready != nil && ready.Reason == backupsv1alpha1.ReasonBackupNotFound
	return !job.DeletionTimestamp.IsZero() && !alreadyFailedHere, nil
}

// isOtherKind reports whether a reference is to another kind of application than etcd. A misspelled reference to an
// etcd counts as an etcd, because no other driver would report the mistake.
func isOtherKind(ref corev1.TypedLocalObjectReference) bool {
	return !backupstrategy.IsEtcdApplication(ref) && !backupstrategy.Misnamed(ref)
}

// claimedByThisController reports whether this controller has started work on a RestoreJob.
func claimedByThisController(job *backupsv1alpha1.RestoreJob) bool {
	return controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer) ||
		job.Annotations[backupsv1alpha1.AnnotationRunAs] == string(job.UID)
}

// NewBackground returns the runner for the long steps of restores.
func NewBackground() *statemachine.Background[*checkpoint.Checkpoint] {
	return statemachine.NewBackground[*checkpoint.Checkpoint](scratch.OnWaiting)
}
