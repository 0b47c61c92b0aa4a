package restorejob

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// updateStatus sets the conditions that are specific to a RestoreJob.
func updateStatus(
	job *backupsv1alpha1.RestoreJob, _ state.Observed, rc *steps.Context, d steps.Decision, c status.Conditions,
) {
	ends := endsJob(d)
	if ends {
		job.Status.CompletedAt = completedAt(rc, *job.Status.CompletedAt)
	}

	// Cozystack's built-in driver may have started this job and left these two conditions. They are removed, because
	// that driver would continue from them if it came back, and would delete the cluster.
	if meta.FindStatusCondition(*c.List, backupsv1alpha1.ConditionCaptured) == nil {
		meta.RemoveStatusCondition(c.List, "EtcdClusterSpecCaptured")
		meta.RemoveStatusCondition(c.List, "TargetPurged")
	}

	if ends {
		meta.RemoveStatusCondition(c.List, backupsv1alpha1.ConditionPhaseOverwritten)
	} else if rc.State.PhaseOverwritten() {
		c.Set(backupsv1alpha1.ConditionPhaseOverwritten, metav1.ConditionTrue, backupsv1alpha1.ReasonPhaseOverwritten,
			phaseOverwrittenFormat, rc.State.Job.Phase)
	}

	// The other conditions need the complete state.
	if d.ObserveFailed {
		return
	}
	setConditions(rc, c)
	if ends {
		finalizeConditions(rc, c)
	}
}

// endsJob reports whether a decision gives the job its final phase.
func endsJob(d steps.Decision) bool {
	return d.Verb == statemachine.Succeed || d.Verb == statemachine.Fail
}

// statusMessage returns the message of the status and the Ready condition. While the job runs, the message includes
// what blocks the job.
func (r *Reconciler) statusMessage(_ state.Observed, rc *steps.Context, d steps.Decision) string {
	switch {
	case d.Verb == statemachine.Fail:
		return withUndo(d.Message+replace.OrphanedNote(rc.State), rc)
	case d.Verb == statemachine.Succeed:
		return withUndo(d.Message, rc)
	case d.Err != nil:
		return fmt.Sprintf("%s: %v%s", d.Message, d.Err, phaseOverwrittenNote(rc.State))
	}
	return d.Message + r.backgroundNote(rc, d) + phaseOverwrittenNote(rc.State)
}

// withUndo ends a final message with how to undo the restore. It leaves the message of a delegate as it is: the job of
// the Kubernetes application copies that message, and adds a command that its tenant may run.
func withUndo(message string, rc *steps.Context) string {
	if rc.Job.Annotations[backupsv1alpha1.AnnotationRequester] != "" {
		return message
	}
	return rc.Undo.AppendTo(message, rc.Job.Namespace, status.MaxMessage)
}

const phaseOverwrittenFormat = "Another client set status.phase to %s, but the restore continues"

func phaseOverwrittenNote(s state.Observed) string {
	if !s.PhaseOverwritten() {
		return ""
	}
	return ". " + fmt.Sprintf(phaseOverwrittenFormat, s.Job.Phase)
}

// backgroundReasons are the reasons that a job shows while a background step verifies or prepares its snapshot.
var backgroundReasons = []string{
	backupsv1alpha1.ReasonProving,
	backupsv1alpha1.ReasonPreparing,
	backupsv1alpha1.ReasonReadingChangeLog,
	backupsv1alpha1.ReasonRollingBack,
}

// backgroundNote says that a background step is queued, how far it has come, or why its previous attempt failed.
func (r *Reconciler) backgroundNote(rc *steps.Context, d steps.Decision) string {
	if !slices.Contains(backgroundReasons, d.Reason) {
		return ""
	}
	if queued, _ := r.Background.Waiting(rc.Job.UID); queued {
		return "; waiting for a worker, which other restores use. This wait does not count against the deadline"
	}

	note := ""
	if progress := r.Background.Progress(rc.Job.UID); progress != "" {
		note = "; " + progress
	}
	if failure := r.Background.LastFailure(rc.Job.UID); failure != nil {
		note += fmt.Sprintf("; the last attempt failed: %v", failure)
	}
	return note
}

// completedAt returns when the job ended. That is now, unless the job had ended before and its status was reset. It
// then returns the best time that the status still has.
func completedAt(rc *steps.Context, now metav1.Time) *metav1.Time {
	if !rc.State.EndedBefore() {
		return &now
	}
	if at := rc.Job.Status.CompletedAt; at != nil {
		return at
	}
	if ready := meta.FindStatusCondition(rc.Job.Status.Conditions, backupsv1alpha1.ConditionReady); ready != nil {
		return &ready.LastTransitionTime
	}
	return &now
}

// finalizeConditions rewords the conditions that may become untrue later. A finished job is not updated when a user
// resumes the release, or when the next restore removes the fence.
func finalizeConditions(rc *steps.Context, c status.Conditions) {
	if meta.IsStatusConditionTrue(*c.List, backupsv1alpha1.ConditionSuspended) && rc.State.Release != nil {
		c.Set(backupsv1alpha1.ConditionSuspended, metav1.ConditionUnknown, backupsv1alpha1.ReasonLeftBehind,
			"HelmRelease %q was suspended when the restore ended", rc.State.Release.Name)
	}
	if meta.IsStatusConditionTrue(*c.List, backupsv1alpha1.ConditionFenced) {
		c.Set(backupsv1alpha1.ConditionFenced, metav1.ConditionUnknown, backupsv1alpha1.ReasonLeftBehind,
			"when the restore ended, only a RestoreJob could create the EtcdCluster, by Lease %s", rc.State.Lock.Name)
	}
}
