package plan

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans/status,verbs=patch

// maxRequeue bounds every timer. A timer does not follow changes of the clock, and stands still while the machine is
// suspended. A long timer could therefore fire more than five minutes after its tick, and the run would be missed.
const maxRequeue = 2 * time.Minute

// onActionError records a run whose job the API server rejects. The next tick tries again.
func onActionError(s Observed, _ *reconcileContext, d Decision, err error) (Decision, bool) {
	if fault.ClassOf(err) != fault.Terminal {
		return d, false
	}
	reason := fault.ReasonOf(err, backupsv1alpha1.ReasonFailed)
	failed := decide.Fail(reason, "%s", err).
		Requeue(d.RequeueAfter).
		With(Run{Tick: s.Due, Reason: reason, Message: err.Error()})
	failed.Rule = d.Rule
	return failed, true
}

// updateStatus records the handled tick in the LastRun condition, and the next tick in NextRun. It also records when
// the schedule has restarted.
func updateStatus(
	plan *backupsv1alpha1.Plan, s Observed, _ *reconcileContext, d Decision, conditions status.Conditions,
) {
	recordScheduleRestart(s, d, conditions)
	setNextRun(d, conditions)
	setLastRun(d, conditions)
	setLastScheduleTime(plan, d)
}

// setLastScheduleTime records a handled tick for Cozystack's controller, which continues from there if it runs the Plan.
// An older CRD prunes the field, so it is written only together with LastRun, and never read.
func setLastScheduleTime(plan *backupsv1alpha1.Plan, d Decision) {
	if tick := d.Detail.Tick; d.Err == nil && !tick.IsZero() {
		plan.Status.LastScheduleTime = new(metav1.NewTime(tick))
	}
}

func setNextRun(d Decision, conditions status.Conditions) {
	next := d.Detail.Next
	if d.Err != nil || next.IsZero() {
		conditions.Set(backupsv1alpha1.ConditionNextRun, metav1.ConditionFalse, backupsv1alpha1.ReasonNotScheduled,
			"%s", d.Message)
		return
	}
	conditions.SetAt(next, backupsv1alpha1.ConditionNextRun, metav1.ConditionTrue, d.Reason, d.Message)
}

func setLastRun(d Decision, conditions status.Conditions) {
	if d.Err != nil {
		// The tick stays unhandled, so that its run is retried.
		return
	}
	run := d.Detail
	if run.Tick.IsZero() {
		return
	}

	outcome := metav1.ConditionFalse
	if run.Reason == backupsv1alpha1.ReasonScheduled {
		outcome = metav1.ConditionTrue
	}
	message := text.Time(run.Tick) + " " + run.Message
	conditions.SetAt(run.Tick, backupsv1alpha1.ConditionLastRun, outcome, run.Reason, message)
}

// recordScheduleRestart records that the schedule applies only from now on. That is the case if the Plan was edited, if
// its missing etcd is back, or if a run is skipped because the etcd is scaled to zero. Package assessment, which
// reports overdue backups, would otherwise expect Backups of runs that were never due. The last run that really was due
// is kept in the EarlierRun condition.
func recordScheduleRestart(s Observed, d Decision, conditions status.Conditions) {
	previous := status.Find(*conditions.List, status.Ready)
	edited := previous.Type != "" && previous.ObservedGeneration != conditions.Generation
	etcdIsBack := previous.Reason == backupsv1alpha1.ReasonApplicationNotFound && !s.Gone
	scaledToZero := d.Detail.Reason == backupsv1alpha1.ReasonClusterParked
	restarts := edited || etcdIsBack || scaledToZero
	if !restarts {
		return
	}
	conditions.SetAt(s.Now, backupsv1alpha1.ConditionScheduleApplied, metav1.ConditionTrue,
		backupsv1alpha1.ReasonScheduled, "the schedule applies from "+text.Time(s.Now))

	lastDue := cron.LastDueRun(*conditions.List)
	// The tick of this decision was due too, unless it is skipped because the etcd is scaled to zero.
	if !scaledToZero {
		lastDue = later(lastDue, d.Detail.Tick)
	}
	if !lastDue.IsZero() {
		conditions.SetAt(lastDue, backupsv1alpha1.ConditionEarlierRun, metav1.ConditionTrue,
			backupsv1alpha1.ReasonScheduled, "before then, the last run was due at "+text.Time(lastDue))
	}
}

// emitEventsAndMetrics reports a change of the status, after it was saved.
func (r *Reconciler) emitEventsAndMetrics(
	before, _ *backupsv1alpha1.Plan, _ *reconcileContext, d Decision, changed bool,
) {
	if !changed || d.Err != nil {
		return
	}
	run := d.Detail
	if run.Reason == backupsv1alpha1.ReasonClusterParked {
		// Scaling to zero is intended, so skipping the run deserves no warning.
		return
	}

	if run.Reason == backupsv1alpha1.ReasonScheduled {
		createdJob := d.Action.Do != nil
		if createdJob {
			r.Events.Eventf(before, nil, corev1.EventTypeNormal, run.Reason, "Plan", "%s", run.Message)
		}
		return
	}

	// Any other outcome of a tick means that its run was skipped, missed or refused.
	if !run.Tick.IsZero() {
		metrics.PlanRunsSkipped.WithLabelValues(before.Namespace, before.Name, run.Reason).Inc()
		r.warn(before, run.Reason, fmt.Sprintf("%s: %s", text.Time(run.Tick), run.Message))
		return
	}

	reasonChanged := status.ReadyReason(before.Status.Conditions) != d.Reason
	if d.Verb == statemachine.Fail && reasonChanged {
		r.warn(before, d.Reason, d.Message)
	}
}

func (r *Reconciler) warn(plan *backupsv1alpha1.Plan, reason, message string) {
	r.Events.Eventf(plan, nil, corev1.EventTypeWarning, reason, "Plan", "%s", statemachine.EventNote(message))
}
