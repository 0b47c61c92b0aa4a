// Package restorejob reconciles RestoreJobs. The method Replace deletes the EtcdCluster and recreates it from a snapshot; the method Live
// writes keys back into the running etcd.
//
// rules.go has the order of all steps. Packages replace and live have the steps of one method, and package steps those that both share.
// This package reads the state that the rules decide on, and writes the status. STATES.md describes every rule.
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
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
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

// Reconciler reconciles RestoreJobs.
type Reconciler struct {
	Tools
	// Leases is an optional cache whose Lease events requeue waiting jobs.
	Leases cache.Cache
	// Wrap optionally wraps every reconcile, to guard against Cozystack's built-in driver.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler
	// Concurrency is the number of concurrent reconciles. The default is 1.
	Concurrency int

	once      sync.Once
	operation statemachine.Operation[*backupsv1alpha1.RestoreJob, state.Observed, *steps.Context, steps.Detail]
}

// Reconcile observes one RestoreJob, runs at most one action and updates the status.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.buildOperation)
	if others, err := r.ofOtherKind(ctx, req.NamespacedName); err != nil || others {
		return ctrl.Result{}, err
	}
	return r.operation.Reconcile(ctx, req)
}

func (r *Reconciler) buildOperation() {
	r.operation = statemachine.Operation[*backupsv1alpha1.RestoreJob, state.Observed, *steps.Context, steps.Detail]{
		Client: r.Client, Now: r.Now, Table: Table, Observe: r.observeOrPartial,
		New: func() *backupsv1alpha1.RestoreJob { return &backupsv1alpha1.RestoreJob{} },
		Status: func(job *backupsv1alpha1.RestoreJob) statemachine.Status {
			s := &job.Status
			return statemachine.Status{
				Phase: (*string)(&s.Phase), Phases: statemachine.JobPhases, StartedAt: &s.StartedAt, CompletedAt: &s.CompletedAt,
				Message: &s.Message, Conditions: &s.Conditions,
			}
		},
		Hooks: statemachine.Hooks[*backupsv1alpha1.RestoreJob, state.Observed, *steps.Context, steps.Detail]{
			APIReader: r.Reader, Skip: Finished, Ended: state.Terminal, RetryForever: true,
			OnDeleted: func(ctx context.Context, job types.NamespacedName) {
				metrics.ForgetTenant(ctx, r.Reader, job.Namespace)
			},
			BeforeAction: r.refreshBeforePatch, OnActionError: onActionError,
			Cause:        func(rc *steps.Context, d steps.Decision) string { return rc.Cause(d.Message) },
			UpdateStatus: updateStatus, Message: r.statusMessage, AfterStatusPatch: r.emitEvents,
			OnObserveError: onObserveError, ObserveDeadline: observeDeadline, Abandon: abandon,
			Deadline: func(s state.Observed) time.Time {
				if s.Job.StartedAt.IsZero() {
					return time.Time{}
				}
				return s.Deadline()
			},
		},
	}
}

// observeOrPartial observes the state, or at least the job's checkpoint and lock.
func (r *Reconciler) observeOrPartial(ctx context.Context, job *backupsv1alpha1.RestoreJob) (state.Observed, *steps.Context, error) {
	rc, err := r.observe(ctx, job)
	if err != nil {
		rc = r.observePartial(ctx, job)
	}
	rc.Saved = rc.CopyCheckpoint()
	return rc.State, rc, err
}

// refreshBeforePatch reads the EtcdCluster and the HelmRelease again before an action patches them, and checks that the same rule
// still applies. A reconcile may wait long for members, while the operator and Flux write these objects often, so a patch of the first
// read could conflict every time.
func (r *Reconciler) refreshBeforePatch(ctx context.Context, rc *steps.Context, d steps.Decision) error {
	if !d.Detail.Refresh {
		return nil
	}
	fresh := *rc
	fresh.Cluster, fresh.State.Cluster, fresh.Release, fresh.State.Release = nil, nil, nil, nil
	if err := steps.ObserveCluster(ctx, &fresh); err != nil {
		return err
	}
	if err := observeRelease(ctx, &fresh); err != nil {
		return err
	}
	if now := Decide(fresh.State); now.Rule != d.Rule {
		return fault.Conflictf(d.Reason, "the state changed after rule %s was chosen: rule %s applies now", d.Rule, now.Rule)
	}
	*rc = fresh
	return nil
}

// Finished reports whether a job needs no more reconciles.
func Finished(job *backupsv1alpha1.RestoreJob) bool { return steps.Finished(job) }

// Started returns a job and the driver that started it. A restore that this controller started runs to its end even if Cozystack's built-in
// driver appears, because only this controller can recreate a cluster that it deleted.
func (r *Reconciler) Started(ctx context.Context, key types.NamespacedName) (client.Object, cozystack.JobOwner) {
	job := &backupsv1alpha1.RestoreJob{}
	if r.Client.Get(ctx, key, job) != nil {
		return nil, cozystack.Unclaimed
	}
	by := cozystack.RestoreJobOwner(job)
	if by == cozystack.Unclaimed || by == cozystack.OtherDriver {
		if others, err := r.ofOtherKind(ctx, key); others || err != nil {
			return nil, cozystack.Unclaimed
		}
	}
	return job, by
}

// ofOtherKind reports whether a RestoreJob is for an application other than etcd, as its Backup or else its target shows. If neither does,
// the job fails with BackupNotFound, unless it is being deleted: its finalizers may be another driver's.
func (r *Reconciler) ofOtherKind(ctx context.Context, key types.NamespacedName) (bool, error) {
	job := &backupsv1alpha1.RestoreJob{}
	if r.Client.Get(ctx, key, job) != nil || job.IsDelegated() || Finished(job) || claimed(job) {
		return job.IsDelegated(), nil //nolint:nilerr // the reconcile reports the same error
	}
	if name := job.Spec.BackupRef.Name; backupsv1alpha1.PossibleName(name) {
		backup := &backupsv1alpha1.Backup{}
		err := r.Reader.Get(ctx, types.NamespacedName{Namespace: job.Namespace, Name: name}, backup)
		if err == nil {
			return otherKind(backup.Spec.ApplicationRef), nil
		}
		if !apierrors.IsNotFound(err) {
			return false, fmt.Errorf("read Backup %q, to find the kind of the application: %w", name, err)
		}
	}
	if target := job.Spec.TargetApplicationRef; target != nil && !backupsv1alpha1.IsDelegateName(job.Name) {
		return otherKind(*target), nil
	}
	ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady)
	reported := ready != nil && ready.Reason == backupsv1alpha1.ReasonBackupNotFound // by this controller, which then keeps the job
	return !job.DeletionTimestamp.IsZero() && !reported, nil
}

// otherKind excludes misspelled references to an etcd, which no other driver would report.
func otherKind(ref corev1.TypedLocalObjectReference) bool {
	return !backupstrategy.IsEtcdApplication(ref) && !backupstrategy.Misnamed(ref)
}

// claimed reports whether this controller has started work on a RestoreJob.
func claimed(job *backupsv1alpha1.RestoreJob) bool {
	return controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer) ||
		job.Annotations[backupsv1alpha1.AnnotationRunAs] == string(job.UID)
}

// NewBackground returns the runner for the long steps of restores.
func NewBackground() *statemachine.Background[*checkpoint.Checkpoint] {
	return statemachine.NewBackground[*checkpoint.Checkpoint](artifact.OnWaiting)
}
