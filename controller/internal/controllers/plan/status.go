package plan

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/legacy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans/status,verbs=patch

// maxRequeue bounds every timer. Timers do not follow clock changes or count a suspend, and a run that is five minutes late is missed.
const maxRequeue = 2 * time.Minute

// onActionError records a run whose job the API server rejects. The next tick tries again.
func onActionError(s Observed, _ *reconcileContext, d Decision, err error) (Decision, bool) {
	if fault.ClassOf(err) != fault.Terminal {
		return d, false
	}
	reason := fault.ReasonOf(err, backupsv1alpha1.ReasonFailed)
	failed := decide.Fail(reason, "%s", err).Requeue(d.RequeueAfter).With(Run{Tick: s.Due, Reason: reason, Message: err.Error()})
	failed.Rule = d.Rule
	return failed, true
}

// updateStatus records the handled tick in the LastRun condition, and the next one in NextRun.
func updateStatus(_ *backupsv1alpha1.Plan, s Observed, _ *reconcileContext, d Decision, conditions status.Conditions) {
	*conditions.List = legacy.Runs(*conditions.List)
	restartSchedule(s, d, conditions)
	run := d.Detail
	if run.Next.IsZero() || d.Err != nil {
		conditions.Set(backupsv1alpha1.ConditionNextRun, metav1.ConditionFalse, backupsv1alpha1.ReasonNotScheduled, "%s", d.Message)
	} else {
		conditions.SetAt(run.Next, backupsv1alpha1.ConditionNextRun, metav1.ConditionTrue, d.Reason, d.Message)
	}
	if run.Tick.IsZero() || d.Err != nil { // after an error, the run is retried
		return
	}
	outcome := metav1.ConditionTrue
	if run.Reason != backupsv1alpha1.ReasonScheduled {
		outcome = metav1.ConditionFalse
	}
	conditions.SetAt(run.Tick, backupsv1alpha1.ConditionLastRun, outcome, run.Reason, run.Tick.UTC().Format(time.RFC3339)+" "+run.Message)
}

// restartSchedule records that the schedule says nothing about the time until now: the Plan was edited, or its etcd was missing or scaled
// to zero. The assessment would otherwise expect Backups of runs that were never due.
func restartSchedule(s Observed, d Decision, conditions status.Conditions) {
	previous := status.Find(*conditions.List, status.Ready)
	edited := previous.Type != "" && previous.ObservedGeneration != conditions.Generation
	returned := previous.Reason == backupsv1alpha1.ReasonApplicationNotFound && !s.Gone
	skipped := d.Detail.Reason == backupsv1alpha1.ReasonClusterParked
	if !edited && !returned && !skipped {
		return
	}
	conditions.SetAt(s.Now, backupsv1alpha1.ConditionScheduleApplied, metav1.ConditionTrue, backupsv1alpha1.ReasonScheduled,
		"the schedule applies from "+s.Now.UTC().Format(time.RFC3339))
	lastDue := cron.LastDueRun(*conditions.List)
	if !skipped {
		lastDue = later(lastDue, d.Detail.Tick)
	}
	if !lastDue.IsZero() {
		conditions.SetAt(lastDue, backupsv1alpha1.ConditionEarlierRun, metav1.ConditionTrue, backupsv1alpha1.ReasonScheduled,
			"before then, the last run was due at "+lastDue.UTC().Format(time.RFC3339))
	}
}

// report emits the events and metrics for a changed status.
func (r *Reconciler) report(before, _ *backupsv1alpha1.Plan, _ *reconcileContext, d Decision, changed bool) {
	run := d.Detail
	switch {
	case !changed || d.Err != nil:
	case run.Reason == backupsv1alpha1.ReasonScheduled:
		if d.Action.Do != nil {
			r.Events.Eventf(before, nil, corev1.EventTypeNormal, run.Reason, "Plan", "%s", run.Message)
		}
	case run.Reason == backupsv1alpha1.ReasonClusterParked: // intended, so no warning
	case !run.Tick.IsZero():
		metrics.PlanRunsSkipped.WithLabelValues(before.Namespace, before.Name, run.Reason).Inc()
		r.Events.Eventf(before, nil, corev1.EventTypeWarning, run.Reason, "Plan", "%s",
			statemachine.EventNote(fmt.Sprintf("%s: %s", run.Tick.UTC().Format(time.RFC3339), run.Message)))
	case d.Verb == statemachine.Fail && status.ReadyReason(before.Status.Conditions) != d.Reason:
		r.Events.Eventf(before, nil, corev1.EventTypeWarning, d.Reason, "Plan", "%s", statemachine.EventNote(d.Message))
	}
}
