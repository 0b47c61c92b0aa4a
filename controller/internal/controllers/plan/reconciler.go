// Package plan creates a BackupJob at each tick of a Plan's schedule. A tick is a scheduled time, and a run is the
// BackupJob of a tick. STATES.md defines when a tick is due, missed or handled, and lists the rules.
package plan

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Reconciler creates the BackupJobs of Plans.
type Reconciler struct {
	deps.Common
	// Concurrency is how many Plans are reconciled at once. Thousands of Plans can be due in the same minute, and a
	// run that is five minutes late is missed.
	Concurrency int

	// flux is true if the API server serves HelmReleases.
	flux bool

	once      sync.Once
	operation statemachine.Operation[*backupsv1alpha1.Plan, Observed, *reconcileContext, Run]
}

// reconcileContext is what the action of one reconcile works on.
type reconcileContext struct {
	*Reconciler
	plan  *backupsv1alpha1.Plan
	state Observed
}

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.init)
	return r.operation.Reconcile(ctx, req)
}

// init builds the state machine. A Plan has no phase and never ends: Ready is True while it schedules runs.
func (r *Reconciler) init() {
	r.operation = statemachine.Operation[*backupsv1alpha1.Plan, Observed, *reconcileContext, Run]{
		Client: r.Client,
		Now:    r.Now,
		Table:  Table,
		New:    func() *backupsv1alpha1.Plan { return &backupsv1alpha1.Plan{} },
		Status: func(plan *backupsv1alpha1.Plan) statemachine.Status {
			return statemachine.Status{Conditions: &plan.Status.Conditions}
		},
		Observe: func(ctx context.Context, plan *backupsv1alpha1.Plan) (Observed, *reconcileContext, error) {
			s, err := r.observe(ctx, plan)
			return s, &reconcileContext{Reconciler: r, plan: plan, state: s}, err
		},
		OnDeleted:        deleteMetrics,
		OnActionError:    onActionError,
		UpdateStatus:     updateStatus,
		AfterStatusPatch: r.emitEventsAndMetrics,
		Deadline:         func(s Observed) time.Time { return s.Now.Add(maxRequeue) },
	}
}

// deleteMetrics removes the series of a deleted Plan.
func deleteMetrics(_ context.Context, plan types.NamespacedName) {
	metrics.PlanRunsSkipped.DeletePartialMatch(prometheus.Labels{"namespace": plan.Namespace, "plan": plan.Name})
}
