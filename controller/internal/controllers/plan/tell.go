package plan

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans/status,verbs=patch

// lookAgain bounds every timer. It runs on while the clock is set and stands still while the machine sleeps, and a run is lost that begins five minutes late.
const lookAgain = 2 * time.Minute

// refuse records a run whose job the API server does not take: the next tick tries again.
func refuse(s Observed, _ *reconcileContext, d Decision, err error) (Decision, bool) {
	if fault.ClassOf(err) != fault.Terminal {
		return d, false
	}
	reason := fault.ReasonOf(err, backupsv1alpha1.ReasonFailed)
	return Decision{
		Rule: d.Rule, Verb: statemachine.Fail, Reason: reason, Message: err.Error(), RequeueAfter: d.RequeueAfter, Detail: Run{Tick: s.Due, Reason: reason, Message: err.Error()},
	}, true
}

// lastRun keeps how the last tick was dealt with.
func lastRun(_ *backupsv1alpha1.Plan, _ Observed, _ *reconcileContext, d Decision, conditions status.Conditions) {
	run := d.Detail
	if run.Tick.IsZero() || d.Err != nil { // one that could not be made yet is tried again
		return
	}
	outcome := metav1.ConditionTrue
	if run.Reason != backupsv1alpha1.ReasonScheduled {
		outcome = metav1.ConditionFalse
	}
	conditions.Set(ConditionLastRun, outcome, run.Reason, "%s", formatLastRun(run.Tick, run.Message))
}

// tell makes the events and counts of a pass that changed something.
func (r *Reconciler) tell(before, _ *backupsv1alpha1.Plan, _ *reconcileContext, d Decision, news bool) {
	run := d.Detail
	switch {
	case !news || d.Err != nil:
	case run.Reason == backupsv1alpha1.ReasonScheduled:
		if d.Action.Do != nil {
			r.Events.Eventf(before, nil, corev1.EventTypeNormal, run.Reason, "Plan", "%s", run.Message)
		}
	case run.Reason == backupsv1alpha1.ReasonClusterParked: // somebody wants it so
	case !run.Tick.IsZero():
		metrics.PlanRunsSkipped.WithLabelValues(before.Namespace, before.Name, run.Reason).Inc()
		r.Events.Eventf(before, nil, corev1.EventTypeWarning, run.Reason, "Plan", "%s",
			statemachine.Note(fmt.Sprintf("%s: %s", run.Tick.UTC().Format(time.RFC3339), run.Message)))
	case d.Verb == statemachine.Fail && readyReason(before) != d.Reason:
		r.Events.Eventf(before, nil, corev1.EventTypeWarning, d.Reason, "Plan", "%s", statemachine.Note(d.Message))
	}
}

func readyReason(plan *backupsv1alpha1.Plan) string {
	if c := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionReady); c != nil {
		return c.Reason
	}
	return ""
}
