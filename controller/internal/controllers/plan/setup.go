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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// SetupWithManager watches Plans, and the creation and deletion of applications. Timers cover the ticks. Jobs need no
// watch, because their state matters only at a tick, or during the few minutes for which a run is held.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	r.flux = !apis.Missing(mgr.GetRESTMapper(), fluxv2.GroupVersion.WithKind("HelmRelease"))

	delegationChanged := enqueue.OnUpdateOrDelete(enqueue.Update(delegatedReasonChanged))
	planChanged := builder.WithPredicates(predicate.Or(predicate.GenerationChangedPredicate{}, delegationChanged))
	createdOrDeleted := builder.WithPredicates(predicate.Funcs{
		UpdateFunc: func(event.UpdateEvent) bool { return false },
	})
	plansOfApplication := handler.EnqueueRequestsFromMapFunc(r.plansOf)

	// WholeCluster and WholeRelease are the unstructured forms in which the cache holds these kinds.
	b := ctrl.NewControllerManagedBy(mgr).
		Named("plan").
		For(&backupsv1alpha1.Plan{}, planChanged).
		Watches(etcdv1alpha2.WholeCluster(), plansOfApplication, createdOrDeleted)
	if r.flux {
		b = b.Watches(fluxv2.WholeRelease(), plansOfApplication, createdOrDeleted)
	}
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: max(r.Concurrency, 1)}, r, guard)
}

// delegatedReasonChanged reports whether package delegation has changed the reason of a Plan's Delegated condition.
func delegatedReasonChanged(before, after *backupsv1alpha1.Plan) bool {
	previous := status.Find(before.Status.Conditions, backupsv1alpha1.ConditionDelegated)
	current := status.Find(after.Status.Conditions, backupsv1alpha1.ConditionDelegated)
	return previous.Reason != current.Reason
}

// plansOf returns the Plans of the application that has the object's name.
func (r *Reconciler) plansOf(ctx context.Context, o client.Object) []reconcile.Request {
	ofApplication := func(plan *backupsv1alpha1.Plan) bool { return plan.Spec.ApplicationRef.Name == o.GetName() }
	return enqueue.Matching(ctx, r, &backupsv1alpha1.PlanList{}, ofApplication, client.InNamespace(o.GetNamespace()))
}
