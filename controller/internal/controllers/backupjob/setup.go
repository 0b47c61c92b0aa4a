package backupjob

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// SetupWithManager watches BackupJobs, their snapshots, and everything they may wait for except Secrets. It checks only once whether
// HelmReleases and Cozystack's application API are served: the process restarts if either is installed later.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	r.flux = !apis.Missing(mgr.GetRESTMapper(), fluxv2.GroupVersion.WithKind("HelmRelease"))
	r.apps = !apis.Missing(mgr.GetRESTMapper(), location.ApplicationKind)
	inNamespace := handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, o client.Object) []reconcile.Request {
		return r.waitingJobs(ctx, client.InNamespace(o.GetNamespace()))
	})
	everywhere := handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, _ client.Object) []reconcile.Request {
		return r.waitingJobs(ctx)
	})
	b := ctrl.NewControllerManagedBy(mgr).Named("backupjob").
		For(&backupsv1alpha1.BackupJob{}, builder.WithPredicates(isEtcdJob())).
		Owns(&etcdv1alpha2.EtcdSnapshot{}).
		Watches(&backupsv1alpha1.BackupJob{}, inNamespace, builder.WithPredicates(enqueue.OnUpdateOrDelete(lock.BackupLeftQueue))).
		Watches(&etcdv1alpha2.EtcdSnapshot{}, handler.EnqueueRequestsFromMapFunc(r.nextForSlot), builder.WithPredicates(slotFreed())).
		Watches(etcdv1alpha2.WholeCluster(), inNamespace).
		Watches(&etcdv1alpha2.EtcdMember{}, inNamespace).
		Watches(&backupsv1alpha1.RestoreJob{}, inNamespace).
		Watches(&backupsv1alpha1.BackupClass{}, everywhere).
		Watches(&strategyv1alpha1.Etcd{}, everywhere)
	if r.flux {
		b = b.Watches(fluxv2.WholeRelease(), inNamespace)
	}
	if r.Leases != nil {
		b = b.WatchesRawSource(r.leaseSource())
	}
	r.lastBackups.Client, r.lastBackups.Reader, r.lastBackups.Now, r.lastBackups.Flux = r.Client, r.APIReader, r.Now, r.flux
	if err := r.lastBackups.SetupWithManager(mgr); err != nil {
		return err
	}
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: max(r.Concurrency, 1)}, r, r.Wrap)
}

func isEtcdJob() predicate.Predicate {
	return predicate.NewPredicateFuncs(func(o client.Object) bool {
		job, ok := o.(*backupsv1alpha1.BackupJob)
		return ok && backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef)
	})
}

// slotFreed accepts one event per snapshot: the one that ends it. A finished snapshot that leaves the cache frees no slot.
func slotFreed() predicate.Predicate {
	freed := enqueue.OnUpdateOrDelete(enqueue.Update(func(was, is *etcdv1alpha2.EtcdSnapshot) bool {
		return inProgress(was) && !inProgress(is)
	}))
	freed.DeleteFunc = func(e event.DeleteEvent) bool {
		s, ok := e.Object.(*etcdv1alpha2.EtcdSnapshot)
		return ok && !finished(s)
	}
	return freed
}

// waitingJobs returns the cached jobs that have no snapshot yet.
func (r *Reconciler) waitingJobs(ctx context.Context, options ...client.ListOption) []reconcile.Request {
	return enqueue.Matching(ctx, r, &backupsv1alpha1.BackupJobList{}, func(job *backupsv1alpha1.BackupJob) bool {
		return backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) && !job.Status.Phase.Terminal() &&
			meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionSnapshotStored) == nil
	}, options...)
}
