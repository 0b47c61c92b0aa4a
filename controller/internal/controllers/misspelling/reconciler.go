// Package misspelling reports misspelled annotations. It also reports an applicationRef that means an etcd but names
// the wrong kind. For such a job, Cozystack's built-in driver says only that the class has no entry. It does not check
// a Plan before the first run.
package misspelling

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// recent is how long after its end a job still gets an event. Without this limit, each restart of the controller would
// repeat the event for all finished jobs.
const recent = time.Hour

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs;plans;backupclasses,verbs=get;list;watch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs/status,verbs=patch

// Reconciler checks BackupJobs and Plans, whichever controller runs them.
type Reconciler struct {
	deps.Common
}

// SetupWithManager starts the controllers that check application references and annotation names.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	misnamed := predicate.NewPredicateFuncs(func(o client.Object) bool {
		switch o := o.(type) {
		case *backupsv1alpha1.BackupJob:
			return backupstrategy.Misnamed(o.Spec.ApplicationRef)
		case *backupsv1alpha1.Plan:
			return backupstrategy.Misnamed(o.Spec.ApplicationRef)
		}
		return false
	})
	jobs := ctrl.NewControllerManagedBy(mgr).Named("misnamed-backupjob").
		For(&backupsv1alpha1.BackupJob{}, builder.WithPredicates(misnamed))
	plans := ctrl.NewControllerManagedBy(mgr).Named("misnamed-plan").
		For(&backupsv1alpha1.Plan{}, builder.WithPredicates(misnamed, predicate.GenerationChangedPredicate{}))
	return errors.Join(
		ratelimit.Complete(jobs, controller.Options{}, reconcile.Func(r.reconcileBackupJob), guard),
		ratelimit.Complete(plans, controller.Options{}, reconcile.Func(r.reconcilePlan), guard),
		r.watchAnnotations(mgr, guard),
	)
}

// reconcileBackupJob fails an unfinished job that names the wrong kind. A finished job only gets an event, because its
// message may come from another driver.
func (r *Reconciler) reconcileBackupJob(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	job := &backupsv1alpha1.BackupJob{}
	if err := r.Get(ctx, req.NamespacedName, job); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !job.DeletionTimestamp.IsZero() {
		return ctrl.Result{}, nil
	}
	advice, err := r.advice(ctx, job.Spec.BackupClassName, job.Spec.ApplicationRef)
	if err != nil {
		return ctrl.Result{}, err
	}
	if advice == "" {
		return ctrl.Result{}, nil
	}

	now := metav1.NewTime(r.Now())
	if job.Status.Phase.Terminal() {
		if end := job.Status.CompletedAt; end == nil || now.Sub(end.Time) < recent {
			r.warn(job, advice)
		}
		return ctrl.Result{}, nil
	}

	after := job.DeepCopy()
	after.Status.Phase = backupsv1alpha1.BackupJobFailed
	after.Status.CompletedAt = &now
	after.Status.Message = advice
	conditions := status.Conditions{List: &after.Status.Conditions, Generation: after.Generation}
	conditions.Failed(backupsv1alpha1.ReasonApplicationUnsupported, "%s", advice)
	_, err = status.Patch(ctx, r.Client, job, after)
	if apierrors.IsConflict(err) {
		return ctrl.Result{}, nil // the newer version triggers another reconcile
	}
	return ctrl.Result{}, client.IgnoreNotFound(err)
}

// reconcilePlan emits a warning for a Plan that names the wrong kind.
func (r *Reconciler) reconcilePlan(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	plan := &backupsv1alpha1.Plan{}
	if err := r.Get(ctx, req.NamespacedName, plan); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	advice, err := r.advice(ctx, plan.Spec.BackupClassName, plan.Spec.ApplicationRef)
	if err != nil {
		return ctrl.Result{}, err
	}
	if advice != "" {
		r.warn(plan, advice)
	}
	return ctrl.Result{}, nil
}

func (r *Reconciler) warn(object client.Object, advice string) {
	r.Events.Eventf(object, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonApplicationUnsupported, "Backup",
		"%s", advice)
}

// advice returns a message that says how to correct the reference. It is empty if the class has an entry for the kind,
// because another driver then handles that kind.
func (r *Reconciler) advice(
	ctx context.Context, className string, ref corev1.TypedLocalObjectReference,
) (string, error) {
	class := &backupsv1alpha1.BackupClass{}
	if err := r.Get(ctx, client.ObjectKey{Name: className}, class); client.IgnoreNotFound(err) != nil {
		return "", fmt.Errorf("read BackupClass %q: %w", className, err)
	}
	if _, err := backupstrategy.Resolve(class, ref); err == nil {
		return "", nil
	}
	return fmt.Sprintf("spec.applicationRef: unsupported kind %q in group %q; for an etcd, use kind %s and apiGroup %s",
		ref.Kind, ptr.Deref(ref.APIGroup, ""),
		backupsv1alpha1.EtcdApplicationKind, backupsv1alpha1.DefaultApplicationGroup), nil
}
