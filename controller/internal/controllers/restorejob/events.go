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

// emitEvents emits events and metrics for the changes in a saved status.
func (r *Reconciler) emitEvents(before, after *backupsv1alpha1.RestoreJob, rc *steps.Context, d steps.Decision, changed bool) {
	if !changed {
		return
	}
	rc.Job = after
	for _, now := range rc.Job.Status.Conditions {
		was := meta.FindStatusCondition(before.Status.Conditions, now.Type)
		byReason := now.Type == backupsv1alpha1.ConditionReady || now.Type == backupsv1alpha1.ConditionConsumersRestarted
		if was != nil && was.Status == now.Status && (was.Reason == now.Reason || !byReason) {
			continue
		}
		r.emitConditionEvent(rc, now, was == nil)
	}
	switch {
	case d.Verb != statemachine.Succeed && d.Verb != statemachine.Fail:
	case rc.State.EndedBefore():
		rc.Warn(backupsv1alpha1.ReasonRunsOnce,
			"a RestoreJob runs once, and this one has ended: its phase was reset. To restore again, create another RestoreJob")
	case d.Verb == statemachine.Succeed:
		metrics.RestoreJobs.WithLabelValues(rc.Job.Namespace, metrics.Succeeded).Inc()
	case metrics.EffectOfFailedRestore(after) == metrics.NothingChanged:
		metrics.RestoreJobs.WithLabelValues(rc.Job.Namespace, metrics.Refused).Inc()
	default:
		metrics.RestoreJobs.WithLabelValues(rc.Job.Namespace, metrics.Failed).Inc()
	}
}

func (r *Reconciler) emitConditionEvent(rc *steps.Context, now metav1.Condition, first bool) {
	quiet := first && now.Status == metav1.ConditionFalse && !reportsInitialFalse(now)
	if quiet || now.Type == backupsv1alpha1.ConditionReconciling || now.Type == backupsv1alpha1.ConditionStalled {
		return
	}
	kind := corev1.EventTypeNormal
	if now.Type == backupsv1alpha1.ConditionReady &&
		meta.IsStatusConditionTrue(rc.Job.Status.Conditions, backupsv1alpha1.ConditionStalled) {
		kind = corev1.EventTypeWarning
	}
	switch now.Reason {
	case backupsv1alpha1.ReasonControlPlanesLost, backupsv1alpha1.ReasonConsumersNotRestarted, backupsv1alpha1.ReasonReportHasWarnings,
		backupsv1alpha1.ReasonPrimaryUnusable, backupsv1alpha1.ReasonTargetRounded, backupsv1alpha1.ReasonLogEndUnverified,
		backupsv1alpha1.ReasonPhaseOverwritten, backupsv1alpha1.ReasonDeletedAgain, backupsv1alpha1.ReasonNotReadBack:
		kind = corev1.EventTypeWarning
	}
	r.Events.Eventf(rc.Job, nil, kind, now.Reason, "Restore", "%s", text.Truncate(now.Type+": "+now.Message, maxEventNote))
	if rc.Checkpoint == nil || now.Status != metav1.ConditionTrue {
		return
	}
	if since, ok := rc.Checkpoint.Steps[checkpoint.StepDelete]; ok {
		switch now.Type {
		case backupsv1alpha1.ConditionServing:
			metrics.RestoreSeconds.WithLabelValues("serving").Observe(rc.State.Now.Sub(since.Time).Seconds())
		case backupsv1alpha1.ConditionWhole:
			metrics.RestoreSeconds.WithLabelValues("whole").Observe(rc.State.Now.Sub(since.Time).Seconds())
		}
	}
}

// reportsInitialFalse reports whether a condition gets an event even if it starts as False.
func reportsInitialFalse(c metav1.Condition) bool {
	return c.Type == backupsv1alpha1.ConditionReady || c.Type == backupsv1alpha1.ConditionRolledBack ||
		c.Type == backupsv1alpha1.ConditionObjectsPresent || c.Reason == backupsv1alpha1.ReasonSafetySnapshotSkipped
}

// maxEventNote is the length in bytes to which the message of a condition is cut in an event.
const maxEventNote = 253
