// Package restorejob restores an etcd cluster in place from a Backup: it captures the live EtcdCluster, deletes it, and recreates it with the snapshot as
// the source of its data. STATES.md lists the states.
package restorejob

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Reconciler runs RestoreJobs.
type Reconciler struct {
	world.Tools
	// Leases, where set, is the cache whose Leases wake the jobs that wait.
	Leases cache.Cache
	// Wrap, where set, goes around every reconcile: the guard against Cozystack's own driver.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler
	// Concurrency is the number of RestoreJobs that are looked at at once; 0 means 1.
	Concurrency int

	once      sync.Once
	operation statemachine.Operation[*backupsv1alpha1.RestoreJob, state.Observed, *world.World, state.OutcomeFacts]
}

// Reconcile makes one pass over one RestoreJob.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.assemble)
	if others, err := r.ofOtherKind(ctx, req.NamespacedName); err != nil || others {
		return ctrl.Result{}, err
	}
	return r.operation.Reconcile(ctx, req)
}

func (r *Reconciler) assemble() {
	r.operation = statemachine.Operation[*backupsv1alpha1.RestoreJob, state.Observed, *world.World, state.OutcomeFacts]{
		Client: r.Client, Now: r.Now, Table: Table,
		New: func() *backupsv1alpha1.RestoreJob { return &backupsv1alpha1.RestoreJob{} },
		Status: func(job *backupsv1alpha1.RestoreJob) statemachine.Status {
			s := &job.Status
			return statemachine.Status{Phase: (*string)(&s.Phase), Phases: statemachine.JobPhases, StartedAt: &s.StartedAt, CompletedAt: &s.CompletedAt, Message: &s.Message, Conditions: &s.Conditions}
		},
		Observe: r.look,
		Hooks: statemachine.Hooks[*backupsv1alpha1.RestoreJob, state.Observed, *world.World, state.OutcomeFacts]{
			APIReader: r.Reader, Skip: world.Over, Ended: state.Terminal, RetryForever: true,
			OnDeleted: func(ctx context.Context, job types.NamespacedName) {
				metrics.ForgetTenant(ctx, r.Reader, job.Namespace)
			},
			BeforeAction: r.lookAgain, OnActionError: overcome, UpdateStatus: show, Message: r.text, AfterStatusPatch: r.tell,
			OnObserveError: unread, ObserveDeadline: unreadDeadline, Abandon: abandon,
			Deadline: func(s state.Observed) time.Time {
				if s.Job.StartedAt.IsZero() {
					return time.Time{}
				}
				return s.Deadline()
			},
		},
	}
}

// look observes, and keeps the record as it was: where a step fails, only what is saved counts.
func (r *Reconciler) look(ctx context.Context, job *backupsv1alpha1.RestoreJob) (state.Observed, *world.World, error) {
	w, err := r.Observe(ctx, job)
	if err != nil {
		w = r.ObservePartial(ctx, job)
	}
	w.Saved = w.KeepRecord()
	return w.Seen, w, err
}

func overcome(_ state.Observed, w *world.World, d step.Decision, err error) (step.Decision, bool) {
	w.Checkpoint = w.Saved
	return Overcome(w.Seen, d, failureOf(err))
}

func failureOf(err error) Failure {
	return Failure{
		Terminal: fault.ClassOf(err) == fault.Terminal,
		Conflict: fault.ClassOf(err) == fault.Conflict,
		Reason:   fault.ReasonOf(err, backupsv1alpha1.ReasonDeadlineExceeded),
		Message:  err.Error(),
	}
}
