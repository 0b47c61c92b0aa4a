package backupjob

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// SetupWithManager watches BackupJobs, what they make, and everything that they may wait for, except Secrets. Whether HelmReleases and Cozystack's
// application API are served is looked up here, once: where either comes
// later, the process ends and starts anew.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	r.flux = served(mgr.GetRESTMapper(), fluxv2.GroupVersion.WithKind("HelmRelease"))
	r.apps = served(mgr.GetRESTMapper(), location.ApplicationKind)
	inNamespace := func(_ context.Context, o client.Object) []client.ListOption {
		return []client.ListOption{client.InNamespace(o.GetNamespace())}
	}
	everywhere := func(context.Context, client.Object) []client.ListOption { return nil }
	b := ctrl.NewControllerManagedBy(mgr).Named("backupjob").
		For(&backupsv1alpha1.BackupJob{}, builder.WithPredicates(ofEtcd())).
		Owns(&etcdv1alpha2.EtcdSnapshot{}).
		Watches(&backupsv1alpha1.BackupJob{}, r.waiting(inNamespace), builder.WithPredicates(passed())).
		Watches(&etcdv1alpha2.EtcdSnapshot{}, handler.EnqueueRequestsFromMapFunc(r.nextForSlot), builder.WithPredicates(freed())).
		Watches(etcdv1alpha2.WholeCluster(), r.waiting(inNamespace)).
		Watches(&etcdv1alpha2.EtcdMember{}, r.waiting(inNamespace)).
		Watches(&backupsv1alpha1.RestoreJob{}, r.waiting(inNamespace)).
		Watches(&backupsv1alpha1.BackupClass{}, r.waiting(everywhere)).
		Watches(&strategyv1alpha1.Etcd{}, r.waiting(everywhere))
	if r.flux {
		b = b.Watches(fluxv2.WholeRelease(), r.waiting(inNamespace))
	}
	if r.Leases != nil {
		b = b.WatchesRawSource(r.leases())
	}
	r.ages.Client, r.ages.Reader, r.ages.Now, r.ages.Flux = r.Client, r.APIReader, r.Now, r.flux
	if err := r.ages.SetupWithManager(mgr, r.wrap); err != nil {
		return err
	}
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: max(r.Concurrency, 1)}, r.wrap(r))
}

func (r *Reconciler) wrap(inner reconcile.Reconciler) reconcile.Reconciler {
	if r.Wrap == nil {
		return inner
	}
	return r.Wrap(inner)
}

// ofEtcd lets the BackupJobs of etcds through, which are all that is ours.
func ofEtcd() predicate.Predicate {
	return predicate.NewPredicateFuncs(func(o client.Object) bool {
		job, ok := o.(*backupsv1alpha1.BackupJob)
		return ok && backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef)
	})
}

// passed lets BackupJobs through that keep nobody behind them any longer.
func passed() predicate.Predicate {
	return predicate.Funcs{
		CreateFunc:  func(event.CreateEvent) bool { return false },
		UpdateFunc:  lock.LetsPass,
		GenericFunc: func(event.GenericEvent) bool { return false },
	}
}

// freed lets the ends of snapshots through: each frees a slot, once. One that has ended and then leaves the cache frees nothing.
func freed() predicate.Predicate {
	return predicate.Funcs{
		CreateFunc: func(event.CreateEvent) bool { return false },
		UpdateFunc: func(e event.UpdateEvent) bool {
			was, ok := e.ObjectOld.(*etcdv1alpha2.EtcdSnapshot)
			is, ok2 := e.ObjectNew.(*etcdv1alpha2.EtcdSnapshot)
			return ok && ok2 && underWay(was) && !underWay(is)
		},
		DeleteFunc: func(e event.DeleteEvent) bool {
			s, ok := e.Object.(*etcdv1alpha2.EtcdSnapshot)
			return ok && !finished(s)
		},
		GenericFunc: func(event.GenericEvent) bool { return false },
	}
}

// waiting enqueues the jobs that have no snapshot yet, among those that the options select. It reads the cache.
func (r *Reconciler) waiting(options func(context.Context, client.Object) []client.ListOption) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, o client.Object) []reconcile.Request {
		return r.waitingIn(ctx, options(ctx, o)...)
	})
}

func (r *Reconciler) waitingIn(ctx context.Context, options ...client.ListOption) []reconcile.Request {
	var jobs backupsv1alpha1.BackupJobList
	if err := r.List(ctx, &jobs, append(options, client.UnsafeDisableDeepCopy)...); err != nil { // they are only read
		log.FromContext(ctx).Error(err, "list BackupJobs")
		return nil
	}
	var requests []reconcile.Request
	for i := range jobs.Items {
		st := jobs.Items[i].Status
		if !backupstrategy.IsEtcdApplication(jobs.Items[i].Spec.ApplicationRef) || st.Phase.Terminal() || meta.FindStatusCondition(st.Conditions, backupsv1alpha1.ConditionSnapshotStored) != nil {
			continue
		}
		requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(&jobs.Items[i])})
	}
	return requests
}

// served tells whether the API server has the kind. A server that cannot be asked counts as one that has it, so that nothing is left out by mistake.
func served(mapper meta.RESTMapper, gvk schema.GroupVersionKind) bool {
	_, err := mapper.RESTMapping(gvk.GroupKind(), gvk.Version)
	return !meta.IsNoMatchError(err)
}
