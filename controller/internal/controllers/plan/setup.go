package plan

import (
	"context"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// SetupWithManager watches Plans, and the creation and deletion of applications. Ticks are timers. Jobs need no watch, because their state
// matters only at a tick.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	r.flux = !apis.Missing(mgr.GetRESTMapper(), fluxv2.GroupVersion.WithKind("HelmRelease"))
	createOrDelete := builder.WithPredicates(predicate.Funcs{UpdateFunc: func(event.UpdateEvent) bool { return false }})
	delegated := enqueue.OnUpdateOrDelete(enqueue.Update(func(was, is *backupsv1alpha1.Plan) bool {
		return status.Find(was.Status.Conditions, backupsv1alpha1.ConditionDelegated).Reason !=
			status.Find(is.Status.Conditions, backupsv1alpha1.ConditionDelegated).Reason
	}))
	b := ctrl.NewControllerManagedBy(mgr).Named("plan").
		For(&backupsv1alpha1.Plan{}, builder.WithPredicates(predicate.Or(predicate.GenerationChangedPredicate{}, delegated))).
		Watches(etcdv1alpha2.WholeCluster(), handler.EnqueueRequestsFromMapFunc(r.plansOf), createOrDelete)
	if r.flux {
		b = b.Watches(fluxv2.WholeRelease(), handler.EnqueueRequestsFromMapFunc(r.plansOf), createOrDelete)
	}
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: max(r.Concurrency, 1)}, r, r.Wrap)
}

// plansOf returns the Plans of the application that has the object's name.
func (r *Reconciler) plansOf(ctx context.Context, o client.Object) []reconcile.Request {
	ofObject := func(p *backupsv1alpha1.Plan) bool { return p.Spec.ApplicationRef.Name == o.GetName() }
	return enqueue.Matching(ctx, r, &backupsv1alpha1.PlanList{}, ofObject, client.InNamespace(o.GetNamespace()))
}
