package jobcache

import (
	"context"
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// Reconciler labels the jobs that finish while the controller is running.
type Reconciler struct {
	deps.Common
}

// SetupWithManager watches finished BackupJobs and their snapshots. It also adds the controller for copies of jobs.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	finishedJobs := builder.WithPredicates(predicate.NewPredicateFuncs(isOurFinishedJob))
	snapshotEvents := builder.WithPredicates(predicate.Funcs{DeleteFunc: deletesUnfinishedSnapshot})
	b := ctrl.NewControllerManagedBy(mgr).
		Named("jobcache").
		For(&backupsv1alpha1.BackupJob{}, finishedJobs).
		Owns(&etcdv1alpha2.EtcdSnapshot{}, snapshotEvents)
	return errors.Join(
		ratelimit.Complete(b, controller.Options{}, r, guard),
		r.setupCopies(mgr, guard),
	)
}

func isOurFinishedJob(o client.Object) bool {
	job, ok := o.(*backupsv1alpha1.BackupJob)
	if !ok {
		return false
	}
	return job.Status.Phase.Terminal() && mayBeOurs(job)
}

// deletesUnfinishedSnapshot filters the delete events of snapshots. A job stays in the cache while its snapshot is
// unfinished, so the deletion of such a snapshot must trigger a reconcile. Labelling a finished snapshot also causes a
// delete event, because the cache excludes labelled objects. That event is ignored, or the job would be labelled twice.
func deletesUnfinishedSnapshot(e event.DeleteEvent) bool {
	snapshot, ok := e.Object.(*etcdv1alpha2.EtcdSnapshot)
	return ok && !hasFinished(snapshot)
}

// Reconcile labels one job and its snapshot, after the grace period. A failed job stays unlabelled while it is the last
// job of its etcd.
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
	return ctrl.Result{}, r.excludeFromCache(ctx, job)
}

// excludeFromCache labels a finished job and its snapshot. It does nothing while the snapshot is unfinished. Only a
// failed job has such a snapshot, and that job must stay cached until the BackupJob controller has deleted the
// snapshot.
func (r *Reconciler) excludeFromCache(ctx context.Context, job *backupsv1alpha1.BackupJob) error {
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	err := r.Get(ctx, snapshotOf(job), snapshot)
	if apierrors.IsNotFound(err) {
		// The snapshot may exist, and only be excluded from the cache.
		err = r.Uncached.Get(ctx, snapshotOf(job), snapshot)
	}
	if client.IgnoreNotFound(err) != nil {
		return err
	}

	ownsSnapshot := err == nil && metav1.IsControlledBy(snapshot, job)
	if !ownsSnapshot {
		return labelJob(ctx, r.Client, job)
	}
	if !hasFinished(snapshot) {
		return nil
	}
	// Likewise, a failed job must stay cached until that controller has released its snapshot.
	if job.Status.Phase == backupsv1alpha1.BackupJobFailed && snapshots.IsHeld(snapshot) {
		return nil
	}
	return labelJobAndSnapshot(ctx, r.Client, job)
}

func hasFinished(snapshot *etcdv1alpha2.EtcdSnapshot) bool {
	phase := snapshot.Status.Phase
	return phase == etcdv1alpha2.SnapshotComplete || phase == etcdv1alpha2.SnapshotFailed
}
