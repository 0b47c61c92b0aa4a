package restorejob

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxEventNote is the length in bytes to which the message of a condition is cut in an event.
const maxEventNote = 253

// emitEvents emits events and metrics for the changes in a saved status.
func (r *Reconciler) emitEvents(
	before, after *backupsv1alpha1.RestoreJob, rc *steps.Context, d steps.Decision, changed bool,
) {
	if !changed {
		return
	}
	rc.Job = after

	for _, condition := range after.Status.Conditions {
		previous := meta.FindStatusCondition(before.Status.Conditions, condition.Type)
		if deservesEvent(previous, condition) {
			r.emitConditionEvent(rc, condition)
			recordRestoreDuration(rc, condition)
		}
	}

	if !endsJob(d) {
		return
	}
	if rc.State.EndedBefore() {
		rc.Warn(backupsv1alpha1.ReasonRunsOnce,
			"a RestoreJob runs once, and this one has ended: its phase was reset. "+
				"To restore again, create another RestoreJob")
		return
	}
	metrics.RestoreJobs.WithLabelValues(after.Namespace, resultLabel(after, d)).Inc()
}

// resultLabel returns the result with which a job that has just ended is counted.
func resultLabel(job *backupsv1alpha1.RestoreJob, d steps.Decision) string {
	if d.Verb == statemachine.Succeed {
		return metrics.Succeeded
	}
	if metrics.EffectOfFailedRestore(job) == metrics.NothingChanged {
		return metrics.Refused
	}
	return metrics.Failed
}

// deservesEvent reports whether the change of a condition gets an event. previous is nil if the condition is new.
func deservesEvent(previous *metav1.Condition, current metav1.Condition) bool {
	switch current.Type {
	case backupsv1alpha1.ConditionReconciling, backupsv1alpha1.ConditionStalled, backupsv1alpha1.ConditionUnchanged:
		return false // These conditions only repeat what Ready says.
	}
	if previous == nil {
		return current.Status != metav1.ConditionFalse || reportsInitialFalse(current)
	}
	if previous.Status != current.Status {
		return true
	}

	showsProgressByReason := current.Type == backupsv1alpha1.ConditionReady ||
		current.Type == backupsv1alpha1.ConditionConsumersRestarted
	return showsProgressByReason && previous.Reason != current.Reason
}

// reportsInitialFalse reports whether a condition gets an event even if it starts as False.
func reportsInitialFalse(condition metav1.Condition) bool {
	switch condition.Type {
	case backupsv1alpha1.ConditionReady, backupsv1alpha1.ConditionRolledBack, backupsv1alpha1.ConditionObjectsPresent:
		return true
	}
	return condition.Reason == backupsv1alpha1.ReasonSafetySnapshotSkipped ||
		condition.Reason == backupsv1alpha1.ReasonConsumersNotRestarted
}

func (r *Reconciler) emitConditionEvent(rc *steps.Context, condition metav1.Condition) {
	eventType := corev1.EventTypeNormal
	if isWarning(rc.Job, condition) {
		eventType = corev1.EventTypeWarning
	}
	note := text.Truncate(condition.Type+": "+condition.Message, maxEventNote)
	r.Events.Eventf(rc.Job, nil, eventType, condition.Reason, "Restore", "%s", note)
}

// isWarning reports whether the event for a condition is of the type Warning.
func isWarning(job *backupsv1alpha1.RestoreJob, condition metav1.Condition) bool {
	switch condition.Reason {
	case backupsv1alpha1.ReasonControlPlanesLost,
		backupsv1alpha1.ReasonConsumersNotRestarted,
		backupsv1alpha1.ReasonReportHasWarnings,
		backupsv1alpha1.ReasonPrimaryUnusable,
		backupsv1alpha1.ReasonTargetRounded,
		backupsv1alpha1.ReasonLogEndUnverified,
		backupsv1alpha1.ReasonPhaseOverwritten,
		backupsv1alpha1.ReasonDeletedAgain,
		backupsv1alpha1.ReasonNotReadBack:
		return true
	}

	stalled := meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionStalled)
	return condition.Type == backupsv1alpha1.ConditionReady && stalled
}

// recordRestoreDuration measures the time since the intent to delete the cluster, if the condition Serving or Whole has
// just become true.
func recordRestoreDuration(rc *steps.Context, condition metav1.Condition) {
	if rc.Checkpoint == nil || condition.Status != metav1.ConditionTrue {
		return
	}
	deletedAt, deleted := rc.Checkpoint.Steps[checkpoint.StepDelete]
	if !deleted {
		return
	}

	elapsed := rc.State.Now.Sub(deletedAt.Time).Seconds()
	switch condition.Type {
	case backupsv1alpha1.ConditionServing:
		metrics.RestoreSeconds.WithLabelValues("serving").Observe(elapsed)
	case backupsv1alpha1.ConditionWhole:
		metrics.RestoreSeconds.WithLabelValues("whole").Observe(elapsed)
	}
}
