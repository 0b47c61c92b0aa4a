package jobcache

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// Reconciler labels the jobs that finish while the controller is running.
type Reconciler struct {
	client.Client               // reads from the cache
	Reader        client.Reader // uncached
	Now           func() time.Time
	// Wrap optionally wraps the reconciler.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler
}

// SetupWithManager watches finished etcd BackupJobs, and the deletion of unfinished snapshots that block them.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	finished := builder.WithPredicates(predicate.NewPredicateFuncs(func(o client.Object) bool {
		job, ok := o.(*backupsv1alpha1.BackupJob)
		return ok && job.Status.Phase.Terminal() && mayBeOurs(job)
	}))
	// A labelled snapshot leaves the cache just before its job. Reacting to that would label the job twice.
	blocking := builder.WithPredicates(predicate.Funcs{DeleteFunc: func(e event.DeleteEvent) bool {
		snapshot, ok := e.Object.(*etcdv1alpha2.EtcdSnapshot)
		return ok && !ended(snapshot)
	}})
	b := ctrl.NewControllerManagedBy(mgr).Named("shelf").
		For(&backupsv1alpha1.BackupJob{}, finished).Owns(&etcdv1alpha2.EtcdSnapshot{}, blocking)
	return errors.Join(ratelimit.Complete(b, controller.Options{}, r, r.Wrap), r.setupCopies(mgr))
}

// Reconcile labels one job and its snapshot, unless it is the last failure of its etcd.
func (r *Reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	job := &backupsv1alpha1.BackupJob{}
	if err := r.Get(ctx, request.NamespacedName, job); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !job.Status.Phase.Terminal() || !job.DeletionTimestamp.IsZero() {
		return ctrl.Result{}, nil
	}
	if wait := remainingGrace(job, r.Now()); wait > 0 {
		return ctrl.Result{RequeueAfter: wait}, nil
	}
	keep, err := r.replaceLastFailure(ctx, job)
	if err != nil {
		return ctrl.Result{}, err
	}
	if keep {
		return ctrl.Result{}, nil
	}
	return ctrl.Result{}, r.exclude(ctx, job)
}

// exclude labels a finished job and its snapshot. A failed job stays cached while its snapshot is unfinished, as it has to delete it.
func (r *Reconciler) exclude(ctx context.Context, job *backupsv1alpha1.BackupJob) error {
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	err := r.Get(ctx, snapshotOf(job), snapshot)
	if apierrors.IsNotFound(err) { // it may be excluded from the cache
		err = r.Reader.Get(ctx, snapshotOf(job), snapshot)
	}
	if client.IgnoreNotFound(err) != nil {
		return err
	}
	ours := err == nil && metav1.IsControlledBy(snapshot, job)
	if ours && !ended(snapshot) {
		return nil
	}
	return markFinished(ctx, r.Client, job, ours)
}

func ended(s *etcdv1alpha2.EtcdSnapshot) bool {
	return s.Status.Phase == etcdv1alpha2.SnapshotComplete || s.Status.Phase == etcdv1alpha2.SnapshotFailed
}
