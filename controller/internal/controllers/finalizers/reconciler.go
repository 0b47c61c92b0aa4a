// Package finalizers removes the finalizers that Cozystack's built-in driver leaves on Backups and RestoreJobs. These
// finalizers would block a deletion once that driver is uninstalled. The driver never deletes anything from S3, so no
// cleanup is skipped.
package finalizers

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups;restorejobs,verbs=get;list;watch;patch

// Reconciler removes Cozystack's finalizers from terminating objects of the Etcd strategy. Its guard must suspend it
// while the built-in driver is running.
type Reconciler struct {
	deps.Common
}

// isBlocked reports whether an object is being deleted, and has a finalizer of Cozystack's built-in driver.
func isBlocked(o client.Object) bool {
	return !o.GetDeletionTimestamp().IsZero() && slices.ContainsFunc(o.GetFinalizers(), isCozystackFinalizer)
}

func isCozystackFinalizer(f string) bool {
	return f == backupsv1alpha1.CozystackCleanupFinalizer || f == backupsv1alpha1.CozystackVeleroCleanupFinalizer
}

// SetupWithManager starts one controller for each of the two kinds.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	deleted := builder.WithPredicates(predicate.NewPredicateFuncs(isBlocked))
	backups := ctrl.NewControllerManagedBy(mgr).Named("backup").
		For(&backupsv1alpha1.Backup{}, builder.OnlyMetadata, deleted)
	if err := ratelimit.Complete(backups, controller.Options{}, reconcile.Func(r.reconcileBackup), guard); err != nil {
		return err
	}
	restores := ctrl.NewControllerManagedBy(mgr).Named("restorejob-finalizers").
		For(&backupsv1alpha1.RestoreJob{}, deleted)
	return ratelimit.Complete(restores, controller.Options{}, reconcile.Func(r.reconcileRestoreJob), guard)
}

func (r *Reconciler) reconcileBackup(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	b := &backupsv1alpha1.Backup{}
	if err := r.Get(ctx, req.NamespacedName, b); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !backupstrategy.IsEtcdStrategy(b.Spec.StrategyRef) {
		return ctrl.Result{}, nil
	}
	return ctrl.Result{}, r.removeFinalizers(ctx, b)
}

func (r *Reconciler) reconcileRestoreJob(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	job := &backupsv1alpha1.RestoreJob{}
	if err := r.Get(ctx, req.NamespacedName, job); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	restoresEtcd, err := r.restoresEtcd(ctx, job)
	if err != nil {
		return ctrl.Result{}, err
	}
	if !restoresEtcd {
		return ctrl.Result{}, nil
	}
	return ctrl.Result{}, r.removeFinalizers(ctx, job)
}

// restoresEtcd identifies an etcd restore by its Backup's strategy or, without a Backup, by its target. A job that has
// no Backup and no target counts as an etcd restore, because it would otherwise block the deletion of its namespace
// forever.
func (r *Reconciler) restoresEtcd(ctx context.Context, job *backupsv1alpha1.RestoreJob) (bool, error) {
	backup := &backupsv1alpha1.Backup{}
	err := r.Get(ctx, client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.BackupRef.Name}, backup)
	if apierrors.IsNotFound(err) {
		target := job.Spec.TargetApplicationRef
		return target == nil || backupstrategy.IsEtcdApplication(*target), nil
	}
	if err != nil {
		return false, fmt.Errorf("read Backup %q: %w", job.Spec.BackupRef.Name, err)
	}
	return backupstrategy.IsEtcdStrategy(backup.Spec.StrategyRef), nil
}

// removeFinalizers removes only Cozystack's finalizers.
func (r *Reconciler) removeFinalizers(ctx context.Context, o client.Object) error {
	if !isBlocked(o) {
		return nil
	}
	before := o.DeepCopyObject().(client.Object) //nolint:errcheck,forcetypeassert // a copy of a client.Object is one
	o.SetFinalizers(slices.DeleteFunc(slices.Clone(o.GetFinalizers()), isCozystackFinalizer))
	err := r.Patch(ctx, o, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil // the object is gone, or its newer version triggers another reconcile
	}
	if err != nil {
		return err
	}
	log.FromContext(ctx).Info("removed the finalizers of Cozystack's built-in driver, which is not running",
		"name", o.GetName())
	return nil
}
