// Package retention finds the Backups that a Plan's retention policy expires, reports them, and marks them for
// deletion. Package retentionpolicy decides which Backups expire, and package backupdeletion deletes the marked Backups. See
// STATES.md.
//
// A Backup is "unmanaged" if no retention rule applies to it, for example because it was imported. A second controller,
// the census, counts such Backups in each namespace.
package retention

import (
	"context"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Reconciler marks expired Backups for deletion.
type Reconciler struct {
	deps.Common
	// Inventory serves only the census, which marks nothing.
	Inventory *inventory.Inventory
	// Mirrors means that the API server serves BackupMirrors.
	Mirrors bool

	censuses *inventory.View[*censusResult]

	once      sync.Once
	operation statemachine.Operation[*backupsv1alpha1.Plan, Observed, *reconcileContext, Effect]
}

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.init)
	return r.operation.Reconcile(ctx, req)
}

// init builds the state machine.
func (r *Reconciler) init() {
	r.operation = statemachine.Operation[*backupsv1alpha1.Plan, Observed, *reconcileContext, Effect]{
		Client:           r.Client,
		Now:              r.Now,
		Table:            Table,
		Observe:          r.observe,
		New:              func() *backupsv1alpha1.Plan { return &backupsv1alpha1.Plan{} },
		Status:           discardedStatus,
		UpdateStatus:     updateStatus,
		AfterStatusPatch: r.emitEvent,
	}
}

// discardedStatus gives the state machine conditions that are never saved, because a Plan's Ready condition belongs to
// the controller that schedules the Plan.
func discardedStatus(*backupsv1alpha1.Plan) statemachine.Status {
	return statemachine.Status{Conditions: new([]metav1.Condition)}
}

// updateStatus sets the conditions UnmanagedBackups and ChangeLogHeld. It also sets the conditions Retention,
// RetentionPolicy and RetentionExceptions, unless the action failed or the decision's effect is Keep.
func updateStatus(
	plan *backupsv1alpha1.Plan, s Observed, rc *reconcileContext, decision Decision, _ status.Conditions,
) {
	conditions := status.Conditions{List: &plan.Status.Conditions, Generation: plan.Generation}
	setUnmanagedCondition(conditions, rc.unmanaged, planToEdit(plan))
	setLogHeldCondition(conditions, rc.logHolder, planForSettings(plan))
	if decision.Err != nil {
		return
	}
	if decision.Detail == Keep {
		return
	}
	setRetentionCondition(conditions, decision)
	setPolicyCondition(conditions, s)
	setExceptionsCondition(conditions, s)
}

func setUnmanagedCondition(conditions status.Conditions, counts unmanagedCounts, plan string) {
	reason, message := counts.describe(plan)
	if reason == "" {
		meta.RemoveStatusCondition(conditions.List, backupsv1alpha1.ConditionUnmanagedBackups)
		return
	}
	conditions.Set(backupsv1alpha1.ConditionUnmanagedBackups, metav1.ConditionTrue, reason, "%s", message)
}

func setLogHeldCondition(conditions status.Conditions, holder *retentionpolicy.Candidate, plan string) {
	if holder == nil {
		meta.RemoveStatusCondition(conditions.List, backupsv1alpha1.ConditionChangeLogHeld)
		return
	}
	conditions.Set(backupsv1alpha1.ConditionChangeLogHeld, metav1.ConditionTrue, backupsv1alpha1.ReasonBaseKept,
		"%s", describeLogHolder(*holder, plan))
}

func setRetentionCondition(conditions status.Conditions, decision Decision) {
	const conditionType = backupsv1alpha1.ConditionRetention
	switch decision.Detail {
	case Drop:
		meta.RemoveStatusCondition(conditions.List, conditionType)
	case Pending:
		conditions.Set(conditionType, metav1.ConditionFalse, decision.Reason, "%s", decision.Message)
	case InEffect:
		conditions.Set(conditionType, metav1.ConditionTrue, decision.Reason, "%s", decision.Message)
	}
}

// setPolicyCondition stores the announced policy in the condition's reason, and the time at which the policy takes
// effect in its lastTransitionTime. retentionpolicy.EffectiveFrom reads both back.
func setPolicyCondition(conditions status.Conditions, s Observed) {
	const conditionType = backupsv1alpha1.ConditionRetentionPolicy
	if s.Policy == "" || s.Invalid != "" {
		meta.RemoveStatusCondition(conditions.List, conditionType)
		return
	}
	reason := retentionpolicy.PolicyReason(s.Policy)
	conditions.SetAt(s.EffectiveFrom, conditionType, metav1.ConditionTrue, reason, s.announcement())
}

// setExceptionsCondition stores a digest of the exceptions with which the policy was announced. An exception is a
// setting that keeps Backups from the rules, such as a pin.
func setExceptionsCondition(conditions status.Conditions, s Observed) {
	const conditionType = backupsv1alpha1.ConditionRetentionExceptions
	if s.Policy == "" || len(s.Exceptions) == 0 {
		meta.RemoveStatusCondition(conditions.List, conditionType)
		return
	}
	conditions.Set(conditionType, metav1.ConditionTrue, retentionpolicy.Digest(s.Exceptions),
		"after an exception to the rules ends, nothing is deleted for an hour")
}

// emitEvent reports expired Backups and an invalid policy in an event, if the Plan's status has changed.
func (r *Reconciler) emitEvent(plan, _ *backupsv1alpha1.Plan, _ *reconcileContext, decision Decision, changed bool) {
	if decision.Err != nil {
		return
	}
	if !changed {
		return
	}

	note := statemachine.EventNote(decision.Message)
	switch decision.Reason {
	case backupsv1alpha1.ReasonRetentionInvalid:
		r.Events.Eventf(plan, nil, corev1.EventTypeWarning, decision.Reason, "Retention", "%s", note)
	case backupsv1alpha1.ReasonRemoving, backupsv1alpha1.ReasonAnnounced:
		r.Events.Eventf(plan, nil, corev1.EventTypeNormal, decision.Reason, "Retention", "%s", note)
	}
}

// SetupWithManager watches Plans, BackupClasses, BackupMirrors, RestoreJobs, EtcdClusters and the metadata of Backups
// and namespaces. It also starts the census.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	specChanged := predicate.GenerationChangedPredicate{}
	edited := predicate.Or(specChanged, predicate.AnnotationChangedPredicate{})
	allPlans := handler.EnqueueRequestsFromMapFunc(r.allPlans)

	b := ctrl.NewControllerManagedBy(mgr).Named("retention").
		For(&backupsv1alpha1.Plan{}, builder.WithPredicates(edited)).
		Watches(&backupsv1alpha1.BackupClass{}, allPlans, builder.WithPredicates(specChanged))

	// coverageWatches watches Backups, Plans, RestoreJobs and EtcdClusters for changes that affect which rules apply to
	// which Backup. Here it ignores the objects that exist at startup, because each Plan is reconciled then anyway.
	coverageWatches{requests: r.plansOfNamespace}.addTo(b)

	if r.Mirrors {
		b.Watches(&mirrorv1alpha1.BackupMirror{}, allPlans, builder.WithPredicates(specChanged))
		b.WatchesMetadata(&corev1.Namespace{}, handler.EnqueueRequestsFromMapFunc(r.plansInNamespaceObject),
			builder.WithPredicates(predicate.LabelChangedPredicate{}))
	}
	if err := ratelimit.Complete(b, controller.Options{}, r, guard); err != nil {
		return err
	}
	return r.setupCensus(mgr, guard)
}

// allPlans returns a request for every Plan.
func (r *Reconciler) allPlans(ctx context.Context, _ client.Object) []reconcile.Request {
	return enqueue.All(ctx, r, &backupsv1alpha1.PlanList{})
}

// plansOfNamespace returns a request for each Plan in an object's namespace.
func (r *Reconciler) plansOfNamespace(ctx context.Context, object client.Object) []reconcile.Request {
	return enqueue.All(ctx, r, &backupsv1alpha1.PlanList{}, client.InNamespace(object.GetNamespace()))
}

// plansInNamespaceObject returns a request for each Plan in a Namespace.
func (r *Reconciler) plansInNamespaceObject(ctx context.Context, namespace client.Object) []reconcile.Request {
	return enqueue.All(ctx, r, &backupsv1alpha1.PlanList{}, client.InNamespace(namespace.GetName()))
}
