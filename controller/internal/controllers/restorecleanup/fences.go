package restorecleanup

import (
	"context"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/fence"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// Fences keeps the copy of each fence on its Namespace current.
type Fences struct {
	deps.Common
	Leases cache.Cache
}

// SetupWithManager starts the watches. The handlers get both versions of an updated object, so they also notice a fence
// that was removed.
func (r *Fences) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	leases := source.Kind(r.Leases, &coordinationv1.Lease{}, handler.TypedEnqueueRequestsFromMapFunc(namespaceOfFence))
	b := ctrl.NewControllerManagedBy(mgr).Named("fences").
		WatchesRawSource(leases).
		WatchesMetadata(&corev1.Namespace{}, handler.EnqueueRequestsFromMapFunc(namespaceIfAnnotated))
	return ratelimit.Complete(b, controller.Options{}, r, guard)
}

func namespaceOfFence(_ context.Context, lease *coordinationv1.Lease) []ctrl.Request {
	if lease.Labels[lock.LabelFence] != lock.LabelFenceValue {
		return nil
	}
	return []ctrl.Request{{Name: lease.Namespace}}
}

func namespaceIfAnnotated(_ context.Context, namespace client.Object) []ctrl.Request {
	for key := range namespace.GetAnnotations() {
		if strings.HasPrefix(key, fence.AnnotationPrefix) {
			return []ctrl.Request{{NamespacedName: client.ObjectKeyFromObject(namespace)}}
		}
	}
	return nil
}

// Reconcile sets, repairs and removes the fences of one Namespace.
func (r *Fences) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	return ctrl.Result{}, fence.Sync(ctx, r.Uncached, r.Client, req.Name)
}
