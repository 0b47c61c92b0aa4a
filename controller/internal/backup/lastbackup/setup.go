package lastbackup

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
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

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// SetupWithManager adds the controller. It only reads, so it keeps running while the writing controllers are blocked.
// Otherwise every etcd would seem to have no backup during that time.
func (t *Tracker) SetupWithManager(mgr ctrl.Manager) error {
	t.listings = inventory.NewView(t.Inventory, t.startLoad)

	refreshNamespace := handler.EnqueueRequestsFromMapFunc(requestForNamespace)
	deleted := predicate.Funcs{
		CreateFunc:  func(event.CreateEvent) bool { return false },
		UpdateFunc:  func(event.UpdateEvent) bool { return false },
		GenericFunc: func(event.GenericEvent) bool { return false },
	}
	imported := predicate.NewPredicateFuncs(func(o client.Object) bool { return backupsv1alpha1.IsImported(o) })
	// The initial load covers the Backups that exist at startup.
	imported.CreateFunc = func(e event.CreateEvent) bool {
		return !e.IsInInitialList && backupsv1alpha1.IsImported(e.Object)
	}
	deletedOrImported := predicate.Or[client.Object](deleted, imported)
	// This predicate filters only updates, so it accepts all creations and deletions.
	usageChanged := builder.WithPredicates(predicate.Funcs{UpdateFunc: scaledToOrFromZero})

	b := ctrl.NewControllerManagedBy(mgr).
		Named("lastbackup").
		WatchesMetadata(&corev1.Namespace{}, refreshNamespace, builder.WithPredicates(deleted)).
		WatchesMetadata(&backupsv1alpha1.Backup{}, refreshNamespace, builder.WithPredicates(deletedOrImported)).
		Watches(etcdv1alpha2.WholeCluster(), &handler.EnqueueRequestForObject{}, usageChanged).
		WatchesRawSource(source.Func(requestInitialLoad))
	if t.Flux {
		b = b.Watches(fluxv2.WholeRelease(), &handler.EnqueueRequestForObject{}, usageChanged)
	}
	return ratelimit.Complete(b, controller.Options{}, reconcile.Func(t.handleRequest), deps.Unguarded)
}

// handleRequest handles three kinds of requests:
//
//   - An empty request loads all Backups, at startup.
//   - A request with only a namespace refreshes that namespace. So deleting many Backups costs only one list.
//   - A request with a name means that this application was created, deleted, or scaled to or from zero.
func (t *Tracker) handleRequest(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	if request.Namespace == "" {
		return reconcile.Result{}, t.loadAll(ctx)
	}
	if request.Name == "" {
		return reconcile.Result{}, t.refresh(ctx, request.Namespace)
	}
	if !t.isTracked(request.NamespacedName) {
		return reconcile.Result{}, nil
	}
	keepHistory := func(*application) {}
	return reconcile.Result{}, t.updateWithUsage(ctx, request.NamespacedName, keepHistory)
}

func requestInitialLoad(_ context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
	queue.Add(reconcile.Request{})
	return nil
}

// requestForNamespace returns the request that refreshes the namespace of a Backup, or a Namespace itself.
func requestForNamespace(_ context.Context, o client.Object) []reconcile.Request {
	// A Namespace has no namespace of its own, so its name is used.
	namespace := cmp.Or(o.GetNamespace(), o.GetName())
	return []reconcile.Request{{Namespace: namespace}}
}

func scaledToOrFromZero(e event.UpdateEvent) bool {
	before, ok := e.ObjectOld.(*unstructured.Unstructured)
	if !ok {
		return false
	}
	after, ok := e.ObjectNew.(*unstructured.Unstructured)
	if !ok {
		return false
	}
	return etcdv1alpha2.Parked(before) != etcdv1alpha2.Parked(after)
}
