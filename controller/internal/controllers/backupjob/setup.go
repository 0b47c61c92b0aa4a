package backupjob

import (
	"context"
	"errors"

	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// SetupWithManager watches BackupJobs, their snapshots, and everything they may wait for except Secrets.
//
// It checks only once whether HelmReleases and Cozystack's application API are served. That is enough, because the
// process restarts if either is installed later.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	r.once.Do(r.init)
	r.flux = !apis.Missing(mgr.GetRESTMapper(), fluxv2.GroupVersion.WithKind("HelmRelease"))
	r.apps = !apis.Missing(mgr.GetRESTMapper(), location.ApplicationKind)

	waitingInNamespace := handler.EnqueueRequestsFromMapFunc(r.waitingJobsInNamespaceOf)
	waitingForSameEtcd := handler.EnqueueRequestsFromMapFunc(r.waitingJobsOfSameEtcd)
	waitingEverywhere := handler.EnqueueRequestsFromMapFunc(r.allWaitingJobs)
	waitingForSlot := handler.EnqueueRequestsFromMapFunc(r.nextForSlot)
	leftQueue := enqueue.OnUpdateOrDelete(lock.BackupLeftQueue)
	b := ctrl.NewControllerManagedBy(mgr).
		Named("backupjob").
		For(&backupsv1alpha1.BackupJob{}, builder.WithPredicates(isEtcdJob())).
		Owns(&etcdv1alpha2.EtcdSnapshot{}).
		Watches(&backupsv1alpha1.BackupJob{}, waitingForSameEtcd, builder.WithPredicates(leftQueue)).
		Watches(&backupsv1alpha1.BackupJob{}, r.transferStopper()).
		WatchesRawSource(source.Channel(r.transfers.Events, handler.EnqueueRequestsFromMapFunc(r.afterTransfer))).
		Watches(&etcdv1alpha2.EtcdSnapshot{}, waitingForSlot, builder.WithPredicates(slotFreed())).
		Watches(etcdv1alpha2.WholeCluster(), waitingInNamespace).
		Watches(&etcdv1alpha2.EtcdMember{}, waitingInNamespace).
		Watches(&backupsv1alpha1.RestoreJob{}, waitingInNamespace).
		Watches(&backupsv1alpha1.BackupClass{}, waitingEverywhere).
		Watches(&strategyv1alpha1.Etcd{}, waitingEverywhere)
	if r.flux {
		b = b.Watches(fluxv2.WholeRelease(), waitingInNamespace)
	}
	if r.Leases != nil {
		b = b.WatchesRawSource(r.leaseSource())
	}

	r.revisions = inventory.NewView(r.Inventory, collectRevisions)
	r.lastBackups.Common = r.Common
	r.lastBackups.Inventory = r.Inventory
	r.lastBackups.Flux = r.flux
	if err := errors.Join(r.lastBackups.SetupWithManager(mgr), mgr.Add(r.transfers)); err != nil {
		return err
	}
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: max(r.Concurrency, 1)}, r, guard)
}

// transferStopper cancels and forgets the transfer of a job that has ended or is deleted, and so has lost its lock.
func (r *Reconciler) transferStopper() handler.EventHandler {
	type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]
	return handler.Funcs{
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, _ queue) {
			job, ok := e.ObjectNew.(*backupsv1alpha1.BackupJob)
			if ok && hasLostLock(job) {
				go r.transfers.Stop(job.UID)
			}
		},
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, _ queue) { go r.transfers.Stop(e.Object.GetUID()) },
	}
}

// afterTransfer returns the job whose transfer has ended, and the jobs that may take its slot.
func (r *Reconciler) afterTransfer(ctx context.Context, job client.Object) []reconcile.Request {
	return append(r.nextForSlot(ctx, job), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(job)})
}

func isEtcdJob() predicate.Predicate {
	return predicate.NewPredicateFuncs(func(o client.Object) bool {
		job, ok := o.(*backupsv1alpha1.BackupJob)
		return ok && backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef)
	})
}

// slotFreed accepts the event with which a snapshot finishes, or is deleted unfinished. A finished snapshot also causes
// a delete event, when it leaves the cache. That event is rejected, because the slot was freed earlier.
func slotFreed() predicate.Predicate {
	freed := enqueue.OnUpdateOrDelete(enqueue.Update(func(before, after *etcdv1alpha2.EtcdSnapshot) bool {
		return inProgress(before) && !inProgress(after)
	}))
	freed.DeleteFunc = func(e event.DeleteEvent) bool {
		snapshot, ok := e.Object.(*etcdv1alpha2.EtcdSnapshot)
		return ok && !isFinalPhase(snapshot.Status.Phase)
	}
	return freed
}

func (r *Reconciler) waitingJobsInNamespaceOf(ctx context.Context, o client.Object) []reconcile.Request {
	return r.waitingJobs(ctx, client.InNamespace(o.GetNamespace()))
}

func (r *Reconciler) allWaitingJobs(ctx context.Context, _ client.Object) []reconcile.Request {
	return r.waitingJobs(ctx)
}

// waitingJobsOfSameEtcd returns the waiting jobs that need the same lock as a BackupJob.
func (r *Reconciler) waitingJobsOfSameEtcd(ctx context.Context, o client.Object) []reconcile.Request {
	application := o.(*backupsv1alpha1.BackupJob).Spec.ApplicationRef.Name
	sharesLock := func(job *backupsv1alpha1.BackupJob) bool {
		return job.Spec.ApplicationRef.Name == application && isWaiting(job)
	}
	return enqueue.Matching(ctx, r, &backupsv1alpha1.BackupJobList{}, sharesLock, client.InNamespace(o.GetNamespace()))
}

func (r *Reconciler) waitingJobs(ctx context.Context, options ...client.ListOption) []reconcile.Request {
	return enqueue.Matching(ctx, r, &backupsv1alpha1.BackupJobList{}, isWaiting, options...)
}

// isWaiting reports whether a job of an etcd is unfinished and has no snapshot yet.
func isWaiting(job *backupsv1alpha1.BackupJob) bool {
	if !backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) {
		return false
	}
	return !job.Status.Phase.Terminal() && !snapshotWasRequested(job)
}
