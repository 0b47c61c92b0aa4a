package restorejob

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// show writes what the status of a RestoreJob has of its own.
func show(after *backupsv1alpha1.RestoreJob, _ state.Observed, w *world.World, d step.Decision, c status.Conditions) {
	if d.Verb == statemachine.Succeed || d.Verb == statemachine.Fail {
		after.Status.CompletedAt = telling{w}.completedAt(*after.Status.CompletedAt)
	}
	if meta.FindStatusCondition(*c.List, backupsv1alpha1.ConditionCaptured) == nil {
		// Of a job that Cozystack's driver has left, and by which it would go on to delete the cluster when it comes back.
		meta.RemoveStatusCondition(c.List, "EtcdClusterSpecCaptured")
		meta.RemoveStatusCondition(c.List, "TargetPurged")
	}
	if d.ObserveFailed {
		return
	}
	telling{w}.domainConditions(c)
	if d.Verb == statemachine.Succeed || d.Verb == statemachine.Fail {
		telling{w}.leftBehind(c)
	}
}

// text is what Ready says: of an end its message, of anything else also what hinders it.
func (r *Reconciler) text(_ state.Observed, w *world.World, d step.Decision) string {
	switch {
	case d.Verb == statemachine.Fail:
		return d.Message + w.Seen.LostNote()
	case d.Verb == statemachine.Succeed:
		return d.Message
	case d.Err != nil:
		return fmt.Sprintf("%s: %v%s", d.Message, d.Err, w.Seen.GoesOn())
	}
	return d.Message + r.lastTry(w, d) + w.Seen.GoesOn()
}

// lastTry tells that a long step waits, or why it is under way again: most of the time it is, and the error of the try before is all there is to know.
func (r *Reconciler) lastTry(w *world.World, d step.Decision) string {
	if d.Reason != backupsv1alpha1.ReasonProving && d.Reason != backupsv1alpha1.ReasonPreparing {
		return ""
	}
	if waits, _ := r.Background.Waiting(w.Job.UID); waits {
		return state.NotCounted
	}
	if s := r.Background.LastFailure(w.Job.UID); s != nil {
		return fmt.Sprintf("; the last try failed: %v", s)
	}
	return ""
}

// tell reports transitions, after they were saved.
func (r *Reconciler) tell(before, after *backupsv1alpha1.RestoreJob, w *world.World, d step.Decision, news bool) {
	if !news {
		return
	}
	w.Job = after
	r.tellOverruled(before, w)
	for _, now := range w.Job.Status.Conditions {
		was := meta.FindStatusCondition(before.Status.Conditions, now.Type)
		byReason := now.Type == backupsv1alpha1.ConditionReady || now.Type == backupsv1alpha1.ConditionConsumersRestarted
		if was != nil && was.Status == now.Status && (was.Reason == now.Reason || !byReason) {
			continue
		}
		r.tellCondition(w, now, was == nil)
	}
	switch {
	case d.Verb != statemachine.Succeed && d.Verb != statemachine.Fail:
	case w.Seen.EndedBefore():
		r.tellRunsOnce(w)
	case d.Verb == statemachine.Succeed:
		metrics.RestoreJobs.WithLabelValues(w.Job.Namespace, metrics.Succeeded).Inc()
	default:
		metrics.RestoreJobs.WithLabelValues(w.Job.Namespace, metrics.Failed).Inc()
	}
}

func (r *Reconciler) tellCondition(w *world.World, now metav1.Condition, first bool) {
	quiet := first && now.Status == metav1.ConditionFalse && !tellsFalse(now)
	if quiet || now.Type == backupsv1alpha1.ConditionReconciling || now.Type == backupsv1alpha1.ConditionStalled {
		return
	}
	kind := corev1.EventTypeNormal
	if now.Type == backupsv1alpha1.ConditionReady && meta.IsStatusConditionTrue(w.Job.Status.Conditions, backupsv1alpha1.ConditionStalled) {
		kind = corev1.EventTypeWarning
	}
	switch now.Reason {
	case backupsv1alpha1.ReasonControlPlanesLost, backupsv1alpha1.ReasonConsumersNotRestarted, backupsv1alpha1.ReasonReportHasWarnings:
		kind = corev1.EventTypeWarning
	}
	r.Events.Eventf(w.Job, nil, kind, now.Reason, "Restore", "%s", eventNote(now))
	if w.Checkpoint == nil || now.Status != metav1.ConditionTrue {
		return
	}
	if since, ok := w.Checkpoint.Steps[checkpoint.StepDelete]; ok {
		switch now.Type {
		case backupsv1alpha1.ConditionServing:
			metrics.RestoreSeconds.WithLabelValues("serving").Observe(w.Seen.Now.Sub(since.Time).Seconds())
		case backupsv1alpha1.ConditionWhole:
			metrics.RestoreSeconds.WithLabelValues("whole").Observe(w.Seen.Now.Sub(since.Time).Seconds())
		}
	}
}

// tellsFalse tells that a condition is news even where it begins as False.
func tellsFalse(c metav1.Condition) bool {
	return c.Type == backupsv1alpha1.ConditionReady || c.Type == backupsv1alpha1.ConditionRolledBack || c.Reason == backupsv1alpha1.ReasonSafetySnapshotSkipped
}

// eventNote fits the 1024 bytes that an event takes.
func eventNote(c metav1.Condition) string {
	note := c.Type + ": " + c.Message
	if runes := []rune(note); len(runes) > 250 {
		return string(runes[:250]) + "…"
	}
	return note
}

// tellOverruled says once, in an event, that a final phase of somebody else does not end the restore.
func (r *Reconciler) tellOverruled(before *backupsv1alpha1.RestoreJob, w *world.World) {
	note := strings.TrimPrefix(w.Seen.GoesOn(), ". ")
	if note == "" || strings.Contains(before.Status.Message, note) || !strings.Contains(w.Job.Status.Message, note) {
		return
	}
	r.Events.Eventf(w.Job, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonPhaseOverwritten, "Restore", "%s", note)
}

// tellRunsOnce answers whoever cleared the phase to have the restore run again.
func (r *Reconciler) tellRunsOnce(w *world.World) {
	r.Events.Eventf(w.Job, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonRunsOnce, "Restore",
		"a RestoreJob runs once, and this one has ended: its phase was put back. To restore again, create another RestoreJob")
}
