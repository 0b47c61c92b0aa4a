// Package retention finds the Backups that a Plan's retention policy expires, reports them, and marks them for deletion. See STATES.md.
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
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Reconciler marks expired Backups for deletion.
type Reconciler struct {
	client.Client // reads from a cache, except for Backups
	// Reader reads from the API server, because a mark leads to a deletion.
	Reader client.Reader
	Events events.EventRecorder
	Now    func() time.Time
	// Wrap is optional middleware around the reconciler.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler

	once      sync.Once
	operation statemachine.Operation[*backupsv1alpha1.Plan, Observed, *reconcileContext, Effect]
}

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.init)
	return r.operation.Reconcile(ctx, req)
}

// init builds the state machine. A Plan's Ready condition belongs to the scheduler, so the state machine's conditions are discarded.
func (r *Reconciler) init() {
	r.operation = statemachine.Operation[*backupsv1alpha1.Plan, Observed, *reconcileContext, Effect]{
		Client: r.Client, Now: r.Now, Table: Table, Observe: r.observe,
		New: func() *backupsv1alpha1.Plan { return &backupsv1alpha1.Plan{} },
		Status: func(*backupsv1alpha1.Plan) statemachine.Status {
			return statemachine.Status{Conditions: new([]metav1.Condition)}
		},
		Hooks: statemachine.Hooks[*backupsv1alpha1.Plan, Observed, *reconcileContext, Effect]{
			UpdateStatus: updateStatus, AfterStatusPatch: r.report,
		},
	}
}

// updateStatus sets UnmanagedBackups and, unless the action failed, Retention and RetentionPolicy.
func updateStatus(plan *backupsv1alpha1.Plan, s Observed, p *reconcileContext, d Decision, _ status.Conditions) {
	conditions := status.Conditions{List: &plan.Status.Conditions, Generation: plan.Generation}
	if reason, message := p.unmanaged.describe(); reason != "" {
		conditions.Set(backupsv1alpha1.ConditionUnmanagedBackups, metav1.ConditionTrue, reason, "%s", message)
	} else {
		meta.RemoveStatusCondition(conditions.List, backupsv1alpha1.ConditionUnmanagedBackups)
	}
	outcome := map[Effect]metav1.ConditionStatus{Pending: metav1.ConditionFalse, InEffect: metav1.ConditionTrue}[d.Detail]
	switch {
	case d.Err != nil || d.Detail == Keep:
		return
	case d.Detail == Drop:
		meta.RemoveStatusCondition(conditions.List, backupsv1alpha1.ConditionRetention)
	default:
		conditions.Set(backupsv1alpha1.ConditionRetention, outcome, d.Reason, "%s", d.Message)
	}
	if s.Policy == "" || s.Invalid != "" {
		meta.RemoveStatusCondition(conditions.List, backupsv1alpha1.ConditionRetentionPolicy)
		return
	}
	conditions.SetAt(s.From, backupsv1alpha1.ConditionRetentionPolicy, metav1.ConditionTrue, expiry.PolicyReason(s.Policy), s.announcement())
}

// report emits an event for expired Backups and for an invalid policy.
func (r *Reconciler) report(before, _ *backupsv1alpha1.Plan, _ *reconcileContext, d Decision, changed bool) {
	switch {
	case !changed || d.Err != nil:
	case d.Reason == backupsv1alpha1.ReasonRetentionInvalid:
		r.Events.Eventf(before, nil, corev1.EventTypeWarning, d.Reason, "Retention", "%s", statemachine.EventNote(d.Message))
	case d.Reason == backupsv1alpha1.ReasonRemoving, d.Reason == backupsv1alpha1.ReasonAnnounced:
		r.Events.Eventf(before, nil, corev1.EventTypeNormal, d.Reason, "Retention", "%s", statemachine.EventNote(d.Message))
	}
}

// SetupWithManager watches Plans, BackupClasses, EtcdClusters and the metadata of Backups. It also starts the census.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	edited := builder.WithPredicates(predicate.Or(predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{}))
	everywhere := handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, _ client.Object) []reconcile.Request { return r.plans(ctx) })
	b := ctrl.NewControllerManagedBy(mgr).Named("retention").
		For(&backupsv1alpha1.Plan{}, edited).
		Watches(&backupsv1alpha1.BackupClass{}, everywhere, builder.WithPredicates(predicate.GenerationChangedPredicate{}))
	watchScope(b, false, func(ctx context.Context, o client.Object) []reconcile.Request {
		return r.plans(ctx, client.InNamespace(o.GetNamespace()))
	})
	if err := ratelimit.Complete(b, controller.Options{}, r, r.Wrap); err != nil {
		return err
	}
	return r.setupCensus(mgr)
}

func (r *Reconciler) plans(ctx context.Context, options ...client.ListOption) []reconcile.Request {
	return enqueue.All(ctx, r, &backupsv1alpha1.PlanList{}, options...)
}
