package plan

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Reconciler makes the BackupJobs of Plans.
type Reconciler struct {
	client.Client
	// Reader reads from the API server: BackupJobs that are over are in no cache.
	Reader client.Reader
	Events events.EventRecorder
	Now    func() time.Time
	// Concurrency of reconciles. Plans of thousands of tenants are due in the same minute, and a run that begins five minutes late is lost.
	Concurrency int
	// Wrap may put something between the queue and the reconciler; nil means nothing.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler

	flux bool // HelmReleases are served

	once      sync.Once
	operation statemachine.Operation[*backupsv1alpha1.Plan, Observed, *reconcileContext, Run]
}

// reconcileContext is one look at a Plan.
type reconcileContext struct {
	*Reconciler
	plan *backupsv1alpha1.Plan
	seen Observed
}

// Reconcile makes one pass over one Plan.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.assemble)
	return r.operation.Reconcile(ctx, req)
}

// assemble makes the operation of a Plan. It has no phase and no end: Ready is True while runs are made.
func (r *Reconciler) assemble() {
	r.operation = statemachine.Operation[*backupsv1alpha1.Plan, Observed, *reconcileContext, Run]{
		Client: r.Client, Now: r.Now, Table: Table,
		New: func() *backupsv1alpha1.Plan { return &backupsv1alpha1.Plan{} },
		Status: func(plan *backupsv1alpha1.Plan) statemachine.Status {
			return statemachine.Status{Conditions: &plan.Status.Conditions}
		},
		Observe: r.look,
		Hooks: statemachine.Hooks[*backupsv1alpha1.Plan, Observed, *reconcileContext, Run]{
			OnDeleted: func(_ context.Context, plan types.NamespacedName) {
				metrics.PlanRunsSkipped.DeletePartialMatch(prometheus.Labels{"namespace": plan.Namespace, "plan": plan.Name})
			},
			OnActionError: refuse, UpdateStatus: lastRun, AfterStatusPatch: r.tell,
			Deadline: func(s Observed) time.Time { return s.Now.Add(lookAgain) },
		},
	}
}

func (r *Reconciler) look(ctx context.Context, plan *backupsv1alpha1.Plan) (Observed, *reconcileContext, error) {
	seen, err := r.observe(ctx, plan)
	return seen, &reconcileContext{Reconciler: r, plan: plan, seen: seen}, err
}
