// Package retention chooses the old Backups that go by the rules of a class and a Plan, shows them, and marks them for their removal. STATES.md lists the states.
package retention

import (
	"context"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Reconciler marks old Backups, by the rules that hold for each Plan.
type Reconciler struct {
	client.Client // reads from a cache, but for Backups
	// Reader reads from the API server: what is marked is to go.
	Reader client.Reader
	Events events.EventRecorder
	Now    func() time.Time
	// Wrap may put something between the queue and the reconciler; nil means nothing.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler

	once      sync.Once
	operation statemachine.Operation[*backupsv1alpha1.Plan, Observed, *reconcileContext, Effect]
}

// Reconcile makes one pass over one Plan.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.assemble)
	return r.operation.Reconcile(ctx, req)
}

// assemble makes the operation. A Plan's Ready is about its runs, so the engine's summary goes nowhere, and the condition Retention is written beside it.
func (r *Reconciler) assemble() {
	r.operation = statemachine.Operation[*backupsv1alpha1.Plan, Observed, *reconcileContext, Effect]{
		Client: r.Client, Now: r.Now, Table: Table, Observe: r.observe,
		New: func() *backupsv1alpha1.Plan { return &backupsv1alpha1.Plan{} },
		Status: func(*backupsv1alpha1.Plan) statemachine.Status {
			return statemachine.Status{Conditions: new([]metav1.Condition)}
		},
		Hooks: statemachine.Hooks[*backupsv1alpha1.Plan, Observed, *reconcileContext, Effect]{UpdateStatus: write, AfterStatusPatch: r.tell},
	}
}

// write keeps the condition, unless the step has failed: then it is tried again.
func write(plan *backupsv1alpha1.Plan, _ Observed, p *reconcileContext, d Decision, _ status.Conditions) {
	conditions := status.Conditions{List: &plan.Status.Conditions, Generation: plan.Generation}
	if reason, message := p.unmanaged.describe(); reason != "" {
		conditions.Set(backupsv1alpha1.ConditionUnmanagedBackups, metav1.ConditionTrue, reason, "%s", message)
	} else {
		meta.RemoveStatusCondition(conditions.List, backupsv1alpha1.ConditionUnmanagedBackups)
	}
	outcome := map[Effect]metav1.ConditionStatus{Pending: metav1.ConditionFalse, InForce: metav1.ConditionTrue}[d.Detail]
	switch {
	case d.Err != nil || d.Detail == Keep:
	case d.Detail == Drop:
		meta.RemoveStatusCondition(conditions.List, backupsv1alpha1.ConditionRetention)
	default:
		conditions.Set(backupsv1alpha1.ConditionRetention, outcome, d.Reason, "%s", d.Message)
	}
}

// tell makes an event of what goes, and of rules that cannot be read.
func (r *Reconciler) tell(before, _ *backupsv1alpha1.Plan, _ *reconcileContext, d Decision, news bool) {
	switch {
	case !news || d.Err != nil:
	case d.Reason == backupsv1alpha1.ReasonRetentionInvalid:
		r.Events.Eventf(before, nil, corev1.EventTypeWarning, d.Reason, "Retention", "%s", statemachine.Note(d.Message))
	case d.Reason == backupsv1alpha1.ReasonRemoving, d.Reason == backupsv1alpha1.ReasonAnnounced:
		r.Events.Eventf(before, nil, corev1.EventTypeNormal, d.Reason, "Retention", "%s", statemachine.Note(d.Message))
	}
}

// SetupWithManager watches Plans, BackupClasses, EtcdClusters and the metadata of Backups. It also starts the census.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	written := builder.WithPredicates(predicate.Or(predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{}))
	of := func(options func(client.Object) []client.ListOption) handler.MapFunc {
		return func(ctx context.Context, o client.Object) []reconcile.Request { return r.plans(ctx, o, options(o)...) }
	}
	everywhere := handler.EnqueueRequestsFromMapFunc(of(func(client.Object) []client.ListOption { return nil }))
	b := ctrl.NewControllerManagedBy(mgr).Named("retention").
		For(&backupsv1alpha1.Plan{}, written).
		Watches(&backupsv1alpha1.BackupClass{}, everywhere, builder.WithPredicates(predicate.GenerationChangedPredicate{}))
	watchScope(b, false, of(func(o client.Object) []client.ListOption {
		return []client.ListOption{client.InNamespace(o.GetNamespace())}
	}))
	if err := ratelimit.Complete(b, controller.Options{}, r.wrap(r)); err != nil {
		return err
	}
	return r.setupCensus(mgr)
}

func (r *Reconciler) wrap(inner reconcile.Reconciler) reconcile.Reconciler {
	if r.Wrap == nil {
		return inner
	}
	return r.Wrap(inner)
}

func (r *Reconciler) plans(ctx context.Context, _ client.Object, options ...client.ListOption) []reconcile.Request {
	var plans backupsv1alpha1.PlanList
	if err := r.List(ctx, &plans, append(options, client.UnsafeDisableDeepCopy)...); err != nil { // they are only read
		log.FromContext(ctx).Error(err, "list Plans")
		return nil
	}
	requests := make([]reconcile.Request, 0, len(plans.Items))
	for i := range plans.Items {
		requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(&plans.Items[i])})
	}
	return requests
}
