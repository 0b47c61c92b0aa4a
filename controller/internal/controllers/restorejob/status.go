package restorejob

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/live"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// updateStatus sets the conditions that are specific to a RestoreJob.
func updateStatus(after *backupsv1alpha1.RestoreJob, _ state.Observed, rc *steps.Context, d steps.Decision, c status.Conditions) {
	ends := d.Verb == statemachine.Succeed || d.Verb == statemachine.Fail
	if ends {
		after.Status.CompletedAt = completedAt(rc, *after.Status.CompletedAt)
	}
	if meta.FindStatusCondition(*c.List, backupsv1alpha1.ConditionCaptured) == nil {
		// Cozystack's built-in driver left these, and would continue from them to delete the cluster if it came back.
		meta.RemoveStatusCondition(c.List, "EtcdClusterSpecCaptured")
		meta.RemoveStatusCondition(c.List, "TargetPurged")
	}
	if ends {
		meta.RemoveStatusCondition(c.List, backupsv1alpha1.ConditionPhaseOverwritten)
	} else if rc.State.PhaseOverwritten() {
		c.Set(backupsv1alpha1.ConditionPhaseOverwritten, metav1.ConditionTrue, backupsv1alpha1.ReasonPhaseOverwritten,
			phaseOverwritten, rc.State.Job.Phase)
	}
	if d.ObserveFailed {
		return
	}
	setConditions(rc, c)
	if ends {
		finalizeConditions(rc, c)
	}
}

// statusMessage returns the message of the status and the Ready condition. While the job runs, it includes what blocks it.
func (r *Reconciler) statusMessage(_ state.Observed, rc *steps.Context, d steps.Decision) string {
	switch {
	case d.Verb == statemachine.Fail:
		return d.Message + replace.OrphanedNote(rc.State)
	case d.Verb == statemachine.Succeed:
		return d.Message
	case d.Err != nil:
		return fmt.Sprintf("%s: %v%s", d.Message, d.Err, phaseOverwrittenNote(rc.State))
	}
	return d.Message + r.backgroundNote(rc, d) + phaseOverwrittenNote(rc.State)
}

const phaseOverwritten = "Another client set status.phase to %s, but the restore continues"

func phaseOverwrittenNote(s state.Observed) string {
	if !s.PhaseOverwritten() {
		return ""
	}
	return ". " + fmt.Sprintf(phaseOverwritten, s.Job.Phase)
}

// backgroundNote says that a background step is queued, or why its previous attempt failed.
func (r *Reconciler) backgroundNote(rc *steps.Context, d steps.Decision) string {
	if d.Reason != backupsv1alpha1.ReasonProving && d.Reason != backupsv1alpha1.ReasonPreparing &&
		d.Reason != backupsv1alpha1.ReasonReadingChangeLog {
		return ""
	}
	if waits, _ := r.Background.Waiting(rc.Job.UID); waits {
		return "; waiting for a worker, which other restores use. This wait does not count against the deadline"
	}
	if s := r.Background.LastFailure(rc.Job.UID); s != nil {
		return fmt.Sprintf("; the last attempt failed: %v", s)
	}
	return ""
}

// completedAt returns now, or the best known time for a job that had ended before.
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

// capturedMessage returns the message of the Captured condition.
func capturedMessage(rc *steps.Context) string {
	return fmt.Sprintf("sha256 %s of the spec from %s, in checkpoint %s",
		rc.State.Checkpoint.SHA256, rc.Checkpoint.SpecFrom, checkpoint.Name(rc.Job.UID))
}

// setConditions reports the progress of the restore. A condition that became true stays true, except for those that are undone at the end.
func setConditions(rc *steps.Context, c status.Conditions) {
	s := rc.State
	if s.Checkpoint == nil {
		return
	}
	c.Set(backupsv1alpha1.ConditionCaptured, metav1.ConditionTrue, backupsv1alpha1.ReasonCaptured, "%s", capturedMessage(rc))
	if note := s.Checkpoint.FromMirror; note != "" {
		c.Set(backupsv1alpha1.ConditionFromMirror, metav1.ConditionTrue, backupsv1alpha1.ReasonPrimaryUnusable, "%s", note)
	}
	targetCondition(rc, c)
	safetyConditions(rc, c)
	suspendedCondition(rc, c)
	reportedCondition(rc, c)
	apiServersCondition(rc, c)
	fencedCondition(rc, c)
	live.SetReadBackCondition(rc.Checkpoint, c)
	if !s.Checkpoint.DeleteIntended {
		meta.RemoveStatusCondition(c.List, backupsv1alpha1.ConditionDeleted) // the intent was cancelled
		return
	}
	if s.HasLeftovers() && !s.Ours() && !s.RollingBack() {
		c.Set(backupsv1alpha1.ConditionDeleted, metav1.ConditionFalse, backupsv1alpha1.ReasonWaitingForDeletion, "%s",
			s.DescribeLeftovers())
		return
	}
	if s.Checkpoint.Outcome == nil || s.Ours() {
		message := "there was no cluster to delete"
		if uid := rc.Checkpoint.PreviousUID; uid != "" {
			message = "nothing is left of the previous cluster " + string(uid)
		}
		c.Set(backupsv1alpha1.ConditionDeleted, metav1.ConditionTrue, backupsv1alpha1.ReasonFormerClusterGone, "%s", message)
	}
	healthConditions(rc, c)
}

// targetCondition reports what the recovery target was resolved to.
func targetCondition(rc *steps.Context, c status.Conditions) {
	point := rc.Checkpoint.Source.Log
	if point == nil {
		return
	}
	reason, note := backupsv1alpha1.ReasonTargetResolved, ""
	if point.Uncertain {
		reason, note = backupsv1alpha1.ReasonTargetRounded, "; rounded to the earlier revision, because the time is uncertain"
	}
	if point.EndUnverified {
		reason, note = backupsv1alpha1.ReasonLogEndUnverified, note+"; the end of the change log is unverified"
	}
	c.Set(backupsv1alpha1.ConditionRecoveryTarget, metav1.ConditionTrue, reason, "%s%s", steps.DescribeTarget(point), note)
}

func suspendedCondition(rc *steps.Context, c status.Conditions) {
	s := rc.State
	switch {
	case s.Release == nil && !s.Checkpoint.HasRelease:
		c.Set(backupsv1alpha1.ConditionSuspended, metav1.ConditionFalse, backupsv1alpha1.ReasonNoHelmRelease,
			"no HelmRelease manages the cluster")
	case s.Release == nil || !s.Checkpoint.SuspendIntended:
	case s.Release.Suspended && s.Checkpoint.WasSuspended:
		c.Set(backupsv1alpha1.ConditionSuspended, metav1.ConditionTrue, backupsv1alpha1.ReasonSuspendedBefore,
			"HelmRelease %q was already suspended and stays suspended", s.Release.Name)
	case s.Release.Suspended:
		c.Set(backupsv1alpha1.ConditionSuspended, metav1.ConditionTrue, backupsv1alpha1.ReasonSuspended,
			"HelmRelease %q is suspended by this restore", s.Release.Name)
	default:
		c.Set(backupsv1alpha1.ConditionSuspended, metav1.ConditionFalse, backupsv1alpha1.ReasonResumed, "HelmRelease %q is not suspended",
			s.Release.Name)
	}
}

func healthConditions(rc *steps.Context, c status.Conditions) {
	s := rc.State
	switch {
	case !s.Ours() || s.RollingBack():
	case s.Checkpoint.Outcome != nil && s.Checkpoint.Outcome.Succeeded:
		servingCondition(rc, c)
		c.Set(backupsv1alpha1.ConditionWhole, metav1.ConditionTrue, backupsv1alpha1.ReasonAllMembersAgree, "%s",
			s.Checkpoint.Outcome.Message)
	case s.Checkpoint.Outcome != nil:
		c.Set(backupsv1alpha1.ConditionWhole, metav1.ConditionFalse, s.Checkpoint.Outcome.Reason, "%s", s.Checkpoint.Outcome.Message)
	default:
		if s.Serving() {
			servingCondition(rc, c)
		}
		c.Set(backupsv1alpha1.ConditionWhole, metav1.ConditionFalse, backupsv1alpha1.ReasonWaitingForMembers, "%s", s.Progress())
	}
}

// servingCondition keeps the first message, whose time is used to measure the downtime.
func servingCondition(rc *steps.Context, c status.Conditions) {
	if s := rc.State; !s.Job.Serving {
		c.Set(backupsv1alpha1.ConditionServing, metav1.ConditionTrue, backupsv1alpha1.ReasonRestoredRevisionServed,
			"a member of cluster %s answers at revision %d or above", s.Cluster.ClusterID, s.Checkpoint.Revision)
	}
}

// reportedCondition points to the report and summarizes what the restore removes.
func reportedCondition(rc *steps.Context, c status.Conditions) {
	f := rc.Checkpoint.Findings
	if f == nil {
		return
	}
	message := "the live keys were not compared"
	if s := f.Scope; s != nil {
		message = fmt.Sprintf("below %s, %s to delete, %d to create and %d to update",
			rc.Checkpoint.Prefix, text.Count(s.Deleted, "object"), s.Created, s.Updated)
	} else if f.Deleted != nil && f.Created != nil {
		message = fmt.Sprintf("%s to delete and %d to create", text.Count(f.Deleted.Keys, "key"), f.Created.Keys)
	}
	switch {
	case rc.Checkpoint.ReportError != "" && rc.State.Job.Reported:
	case rc.Checkpoint.ReportError != "":
		c.Set(backupsv1alpha1.ConditionReported, metav1.ConditionFalse, backupsv1alpha1.ReasonReportRefused, "%s; %s%s",
			rc.Checkpoint.ReportError, message, f.Lost)
	case rc.Report != nil:
		reason, lost := backupsv1alpha1.ReasonReported, rc.Report.Annotations[backupsv1alpha1.AnnotationLost]
		if len(rc.State.Checkpoint.Warnings) > 0 {
			reason = backupsv1alpha1.ReasonReportHasWarnings
		}
		if lost != "" {
			reason = backupsv1alpha1.ReasonControlPlanesLost
		}
		c.Set(backupsv1alpha1.ConditionReported, metav1.ConditionTrue, reason, "%s%s; see ConfigMap %s%s",
			message, status.Brief(lost), rc.Report.Name, rc.State.Checkpoint.WarningsNote())
	}
}

// safetyConditions reports the safety snapshot and a rollback to it.
func safetyConditions(rc *steps.Context, c status.Conditions) {
	s := rc.State
	switch f := s.Safety; {
	case f.Off:
		c.Set(backupsv1alpha1.ConditionSafetyCopied, metav1.ConditionFalse, backupsv1alpha1.ReasonSafetySnapshotOff,
			"spec.options.safetySnapshot is false")
	case !f.Decided:
	case f.Skipped != "":
		c.Set(backupsv1alpha1.ConditionSafetyCopied, metav1.ConditionFalse, backupsv1alpha1.ReasonSafetySnapshotSkipped,
			"there is no safety snapshot: %s", f.Skipped)
	case f.Staged || (f.Verified && s.Checkpoint.DeleteIntended):
		c.Set(backupsv1alpha1.ConditionSafetyCopied, metav1.ConditionTrue, backupsv1alpha1.ReasonSafetySnapshotStored,
			"Backup %q holds the state before the restore", f.Backup)
	default:
		c.Set(backupsv1alpha1.ConditionSafetyCopied, metav1.ConditionFalse, backupsv1alpha1.ReasonSnapshotRunning,
			"safety snapshot %q is in progress", f.Name)
	}
	if !s.RollingBack() {
		return
	}
	reason, message, back := backupsv1alpha1.ReasonRollingBack, s.Checkpoint.Cause, metav1.ConditionFalse
	if o := s.Checkpoint.Outcome; o != nil {
		reason, message = o.Reason, o.Message
	}
	if reason == backupsv1alpha1.ReasonRolledBack {
		back = metav1.ConditionTrue
	}
	c.Set(backupsv1alpha1.ConditionRolledBack, back, reason, "%s", message)
	// These two refer to the data of the Backup, which the cluster does not have.
	c.Set(backupsv1alpha1.ConditionServing, metav1.ConditionFalse, reason, "%s", message)
	c.Set(backupsv1alpha1.ConditionWhole, metav1.ConditionFalse, reason, "%s", message)
}

// fencedCondition reports whether the API server refuses an empty cluster. After the deletion it keeps the result of the last probe.
func fencedCondition(rc *steps.Context, c status.Conditions) {
	s := rc.State
	set := func(value metav1.ConditionStatus, reason, format string, args ...any) {
		c.Set(backupsv1alpha1.ConditionFenced, value, reason, format, args...)
	}
	switch {
	case state.Reversible(s) && s.Lock.Fenced && !s.Gates.Fenced:
		reason := backupsv1alpha1.ReasonFencing
		if s.Now.Sub(s.Lock.FencedAt) >= replace.FenceGrace {
			reason = backupsv1alpha1.ReasonFenceMissing
		}
		set(metav1.ConditionFalse, reason, "the API server does not refuse an empty EtcdCluster yet")
	case s.Checkpoint.DeleteIntended && s.Lock.Fenced && !state.Decided(s) && rc.MissingFence && !s.Gates.Fenced:
		set(metav1.ConditionFalse, backupsv1alpha1.ReasonFenceMissing,
			"the API server does not refuse an empty EtcdCluster, which --allow-missing-fence permits: "+
				"do not edit the application or resume its release now")
	case s.Checkpoint.DeleteIntended && s.Lock.Fenced && (!rc.MissingFence || s.Gates.Fenced):
		set(metav1.ConditionTrue, backupsv1alpha1.ReasonFenced, "only this restore can create the EtcdCluster, by Lease %s", s.Lock.Name)
	case state.Decided(s) && s.Checkpoint.DeleteIntended && !s.Lock.Fence:
		set(metav1.ConditionFalse, backupsv1alpha1.ReasonFenceLifted, "the creation of the EtcdCluster is no longer restricted")
	}
}

// apiServersCondition reports the restart of the tenant API servers.
func apiServersCondition(rc *steps.Context, c status.Conditions) {
	o := rc.State.Checkpoint.Outcome
	if o == nil || !o.ClusterRecreated() || rc.State.Checkpoint.DryRun {
		return
	}
	kind := backupsv1alpha1.ConditionConsumersRestarted
	if rc.State.Checkpoint.SkipAPIServerRestart {
		c.Set(kind, metav1.ConditionFalse, backupsv1alpha1.ReasonConsumersDeclined,
			"spec.options.restartConsumers is false: restart the API servers that use this etcd manually")
		return
	}
	if rc.Checkpoint.APIServerRestart == nil {
		return
	}
	count := report.SummarizeRestart(rc.Checkpoint.APIServerRestart)
	if count.Empty() {
		return
	}
	switch {
	case count.Succeeded():
		c.Set(kind, metav1.ConditionTrue, backupsv1alpha1.ReasonConsumersRestarted, "tenant API server Pods: %s", count.Progress())
	case count.Done() || !replace.RestartsAPIServers(rc.State):
		c.Set(kind, metav1.ConditionFalse, backupsv1alpha1.ReasonConsumersNotRestarted, "tenant API server Pods: %s%s",
			count.Progress(), firstProblems(count))
	default:
		c.Set(kind, metav1.ConditionFalse, backupsv1alpha1.ReasonRestartingConsumers, "tenant API server Pods: %s", count.Progress())
	}
}

func firstProblems(c report.RestartSummary) string {
	message := ""
	if len(c.Failed.Names) > 0 {
		message += "; " + c.Failed.Names[0]
	}
	if len(c.Errors) > 0 {
		message += "; " + c.Errors[0]
	}
	return message
}

// finalizeConditions rewords the conditions that may become untrue later. A finished job is not updated when a user resumes the release or
// the next restore removes the fence.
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
