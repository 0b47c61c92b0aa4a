package defaultplan

import (
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// concurrency keeps a webhook that hangs in one namespace from delaying the Plans of others.
const concurrency = 4

// SetupWithManager watches everything that decides whether an etcd has a default Plan.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	recreated := enqueue.ValuesChanged(func(cluster *unstructured.Unstructured) []any { return []any{cluster.GetUID()} })
	useChanged := enqueue.ValuesChanged(func(p *kamajiv1alpha1.TenantControlPlane) []any {
		return []any{p.UID, kamaji.DataStoresUsedBy(p), life.IsReady(p), awaitsData(p)}
	})
	optOutChanged := enqueue.OnUpdateOrDelete(enqueue.Update(func(before, after client.Object) bool {
		return backupsv1alpha1.AllowsUnprotected(before) != backupsv1alpha1.AllowsUnprotected(after)
	}))
	specChanged := builder.WithPredicates(predicate.GenerationChangedPredicate{})
	mapped := handler.EnqueueRequestsFromMapFunc

	b := ctrl.NewControllerManagedBy(mgr).Named("default-plan").
		Watches(etcdv1alpha2.WholeCluster(), &handler.EnqueueRequestForObject{}, builder.WithPredicates(recreated)).
		Watches(&backupsv1alpha1.Plan{}, mapped(etcdsOfPlan)).
		Watches(&backupsv1alpha1.BackupClass{}, mapped(r.etcdsWithPlans), specChanged).
		Watches(&kamajiv1alpha1.DataStore{}, mapped(etcdOfDataStore), specChanged).
		Watches(&kamajiv1alpha1.TenantControlPlane{}, mapped(r.etcdsOfControlPlane), builder.WithPredicates(useChanged)).
		WatchesMetadata(apis.Metadata(namespaceKind), mapped(r.etcdsInNamespace), builder.WithPredicates(optOutChanged))
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: concurrency}, r, guard)
}

// requestFor returns the request for an etcd, or none if no etcd can have that name.
func requestFor(namespace, etcd string) []reconcile.Request {
	if !backupsv1alpha1.PossibleName(etcd) {
		return nil
	}
	return []reconcile.Request{{Namespace: namespace, Name: etcd}}
}

// etcdsOfPlan returns the etcd that a Plan backs up, and the one for which its name is reserved.
func etcdsOfPlan(_ context.Context, o client.Object) []reconcile.Request {
	plan := o.(*backupsv1alpha1.Plan)
	reservedFor := backupsv1alpha1.EtcdOfDefaultPlan(plan.Name)
	return append(requestFor(plan.Namespace, etcdOf(plan)), requestFor(plan.Namespace, reservedFor)...)
}

// etcdsWithPlans returns the etcds that have a Plan of a BackupClass.
func (r *Reconciler) etcdsWithPlans(ctx context.Context, class client.Object) []reconcile.Request {
	plans := &backupsv1alpha1.PlanList{}
	_ = r.List(ctx, plans, client.UnsafeDisableDeepCopy) // If the cache has not synced, each Plan has an event to come.
	var requests []reconcile.Request
	for i := range plans.Items {
		if plan := &plans.Items[i]; plan.Spec.BackupClassName == class.GetName() {
			requests = append(requests, etcdsOfPlan(ctx, plan)...)
		}
	}
	return requests
}

func etcdOfDataStore(_ context.Context, store client.Object) []reconcile.Request {
	etcd := kamaji.ClusterOf(store.(*kamajiv1alpha1.DataStore))
	return requestFor(etcd.Namespace, etcd.Name)
}

func (r *Reconciler) etcdsOfControlPlane(ctx context.Context, controlPlane client.Object) []reconcile.Request {
	var requests []reconcile.Request
	for _, name := range kamaji.DataStoresUsedBy(controlPlane.(*kamajiv1alpha1.TenantControlPlane)) {
		// A DataStore that the cache lacks has had its own event, or will have one.
		if store := new(kamajiv1alpha1.DataStore); r.Get(ctx, client.ObjectKey{Name: name}, store) == nil {
			requests = append(requests, etcdOfDataStore(ctx, store)...)
		}
	}
	return requests
}

func (r *Reconciler) etcdsInNamespace(ctx context.Context, namespace client.Object) []reconcile.Request {
	clusters := apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
	return enqueue.All(ctx, r, clusters, client.InNamespace(namespace.GetName()))
}
