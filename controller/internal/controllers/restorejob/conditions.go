package restorejob

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/live"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// setConditions reports the progress of the restore. A condition that became true stays true, unless the restore undoes
// that step at its end.
func setConditions(rc *steps.Context, c status.Conditions) {
	s := rc.State
	if s.Checkpoint == nil {
		return
	}

	c.Set(backupsv1alpha1.ConditionCaptured, metav1.ConditionTrue, backupsv1alpha1.ReasonCaptured,
		"%s", capturedMessage(rc))
	if note := s.Checkpoint.MirrorNote(); note != "" {
		c.Set(backupsv1alpha1.ConditionFromMirror, metav1.ConditionTrue, backupsv1alpha1.ReasonPrimaryUnusable,
			"%s", note)
	}
	setTargetCondition(rc, c)
	setSafetyCondition(s, c)
	setRollbackConditions(s, c)
	setSuspendedCondition(s, c)
	setReportedCondition(rc, c)
	setAPIServersCondition(rc, c)
	setFencedCondition(rc, c)
	live.SetReadBackCondition(rc.Checkpoint, c)
	if steps.LeftNothingBehind(s) {
		c.Set(backupsv1alpha1.ConditionUnchanged, metav1.ConditionTrue, s.Checkpoint.Outcome.Reason,
			"no control plane was stopped, and no key was written")
	}

	if !s.Checkpoint.HasIntent(checkpoint.StepDelete) {
		// The condition may exist from an intent that was withdrawn.
		meta.RemoveStatusCondition(c.List, backupsv1alpha1.ConditionDeleted)
		return
	}

	// The condition is about the previous cluster only. That cluster is gone once this restore has created a new
	// cluster (Ours) or rolls back, so later leftovers do not count.
	pastFirstDeletion := s.Ours() || s.RollingBack()
	if s.HasLeftovers() && !pastFirstDeletion {
		c.Set(backupsv1alpha1.ConditionDeleted, metav1.ConditionFalse, backupsv1alpha1.ReasonWaitingForDeletion,
			"%s", s.DescribeLeftovers())
		return
	}
	if s.Checkpoint.Outcome == nil || s.Ours() {
		c.Set(backupsv1alpha1.ConditionDeleted, metav1.ConditionTrue, backupsv1alpha1.ReasonFormerClusterGone,
			"%s", deletedMessage(rc.Checkpoint))
	}
	setHealthConditions(s, c)
}

// capturedMessage returns the message of the condition Captured.
func capturedMessage(rc *steps.Context) string {
	return fmt.Sprintf("sha256 %s of the spec from %s, in checkpoint %s",
		rc.State.Checkpoint.SHA256, rc.Checkpoint.SpecFrom, checkpoint.Name(rc.Job.UID))
}

// deletedMessage returns the message of the condition Deleted, once that is true.
func deletedMessage(cp *checkpoint.Checkpoint) string {
	if cp.PreviousUID == "" {
		return "there was no cluster to delete"
	}
	return "nothing is left of the previous cluster " + string(cp.PreviousUID)
}

// setTargetCondition reports what the recovery target was resolved to.
func setTargetCondition(rc *steps.Context, c status.Conditions) {
	point := rc.Checkpoint.Source.Log
	if point == nil {
		return
	}

	reason := backupsv1alpha1.ReasonTargetResolved
	note := ""
	if point.Uncertain {
		reason = backupsv1alpha1.ReasonTargetRounded
		note += "; rounded to the earlier revision, because the time is uncertain"
	}
	if point.EndUnverified {
		reason = backupsv1alpha1.ReasonLogEndUnverified
		note += "; the end of the change log is unverified"
	}
	c.Set(backupsv1alpha1.ConditionRecoveryTarget, metav1.ConditionTrue, reason,
		"%s%s", steps.DescribeTarget(rc.Checkpoint), note)
}

// setSafetyCondition reports the safety snapshot.
func setSafetyCondition(s state.Observed, c status.Conditions) {
	const condition = backupsv1alpha1.ConditionSafetyCopied
	safety := s.Safety
	if safety.Off {
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonSafetySnapshotOff,
			"spec.options.safetySnapshot is false")
		return
	}
	if !safety.Decided {
		return
	}

	switch {
	case s.Checkpoint.Safety.IsDiscarded():
		meta.RemoveStatusCondition(c.List, condition)
	case safety.Skipped != "":
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonSafetySnapshotSkipped,
			"there is no safety snapshot: %s", safety.Skipped)
	case safety.Verified && s.Checkpoint.Live():
		// Clients may have written since the snapshot. The result says so.
		c.Set(condition, metav1.ConditionTrue, backupsv1alpha1.ReasonSafetySnapshotStored,
			"Backup %q holds the safety snapshot", safety.Backup)
	case safety.Verified:
		c.Set(condition, metav1.ConditionTrue, backupsv1alpha1.ReasonSafetySnapshotStored,
			"Backup %q holds the state before the restore", safety.Backup)
	default:
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonSnapshotRunning,
			"safety snapshot %q is in progress", safety.Name)
	}
}

// setRollbackConditions reports a rollback to the safety snapshot.
func setRollbackConditions(s state.Observed, c status.Conditions) {
	// A rollback can fail before it has begun, while its snapshot is staged.
	rollbackFailed := state.Decided(s) && s.Checkpoint.Outcome.Reason == backupsv1alpha1.ReasonRollbackFailed
	if !s.RollingBack() && !rollbackFailed {
		return
	}

	reason := backupsv1alpha1.ReasonRollingBack
	message := s.Checkpoint.RollbackCause()
	if outcome := s.Checkpoint.Outcome; outcome != nil {
		reason = outcome.Reason
		message = outcome.Message
	}
	rolledBack := metav1.ConditionFalse
	if reason == backupsv1alpha1.ReasonRolledBack {
		rolledBack = metav1.ConditionTrue
	}
	c.Set(backupsv1alpha1.ConditionRolledBack, rolledBack, reason, "%s", message)

	// These two conditions refer to the data of the Backup, which the cluster does not have after a rollback.
	c.Set(backupsv1alpha1.ConditionServing, metav1.ConditionFalse, reason, "%s", message)
	c.Set(backupsv1alpha1.ConditionWhole, metav1.ConditionFalse, reason, "%s", message)
}

// setSuspendedCondition reports whether the HelmRelease is suspended. If there is a release, the condition appears only
// once the restore has saved the intent to suspend it.
func setSuspendedCondition(s state.Observed, c status.Conditions) {
	const condition = backupsv1alpha1.ConditionSuspended
	if s.Release == nil && s.Checkpoint.Release == nil {
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonNoHelmRelease,
			"no HelmRelease manages the cluster")
		return
	}
	if s.Release == nil || !s.Checkpoint.HasIntent(checkpoint.StepSuspend) {
		return
	}

	switch {
	case !s.Release.Suspended:
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonResumed,
			"HelmRelease %q is not suspended", s.Release.Name)
	case s.Checkpoint.Release.WasSuspended():
		c.Set(condition, metav1.ConditionTrue, backupsv1alpha1.ReasonSuspendedBefore,
			"HelmRelease %q was already suspended and stays suspended", s.Release.Name)
	default:
		c.Set(condition, metav1.ConditionTrue, backupsv1alpha1.ReasonSuspended,
			"HelmRelease %q is suspended by this restore", s.Release.Name)
	}
}

// setReportedCondition points to the report, and summarizes what the restore removes.
func setReportedCondition(rc *steps.Context, c status.Conditions) {
	const condition = backupsv1alpha1.ConditionReported
	cp := rc.Checkpoint
	if cp.Findings == nil {
		return
	}
	summary := changeSummary(cp)

	if cp.ReportError != "" {
		// If the condition is true already, the report exists and only a later update has failed.
		if !rc.State.Job.Reported {
			c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonReportRefused,
				"%s; %s%s", cp.ReportError, summary, cp.Findings.Lost)
		}
		return
	}
	if rc.Report == nil {
		return
	}

	lost := rc.Report.Annotations[backupsv1alpha1.AnnotationLost]
	reason := backupsv1alpha1.ReasonReported
	if len(rc.State.Checkpoint.Warnings()) > 0 {
		reason = backupsv1alpha1.ReasonReportHasWarnings
	}
	if lost != "" {
		reason = backupsv1alpha1.ReasonControlPlanesLost
	}
	c.Set(condition, metav1.ConditionTrue, reason, "%s%s; see ConfigMap %s%s",
		summary, status.Brief(lost), rc.Report.Name, checkpoint.WarningSentences(rc.State.Checkpoint.Warnings()))
}

// changeSummary counts what the restore changes: objects for a live restore, and otherwise keys.
func changeSummary(cp *checkpoint.Checkpoint) string {
	found := cp.Findings
	if scope := found.Scope; scope != nil {
		return fmt.Sprintf("below %s, %s to delete, %d to create and %d to update",
			cp.Prefix, text.Count(scope.Deleted, "object"), scope.Created, scope.Updated)
	}
	if found.Deleted != nil && found.Created != nil {
		return fmt.Sprintf("%s to delete and %d to create", text.Count(found.Deleted.Keys, "key"), found.Created.Keys)
	}
	return "the live keys were not compared"
}

// setAPIServersCondition reports the restart of the tenant API servers.
func setAPIServersCondition(rc *steps.Context, c status.Conditions) {
	const condition = backupsv1alpha1.ConditionConsumersRestarted
	if !state.Decided(rc.State) || rc.State.Checkpoint.DryRun {
		return
	}
	restart := rc.Checkpoint.APIServerRestart
	if restart == nil {
		setRestartSkippedCondition(rc.State, c)
		return
	}
	summary := report.SummarizeRestart(restart)
	if summary.Empty() {
		return
	}

	switch {
	case summary.Succeeded():
		c.Set(condition, metav1.ConditionTrue, backupsv1alpha1.ReasonConsumersRestarted,
			"tenant API server Pods: %s", summary.Progress())
	case rc.State.Job.Deleting:
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonConsumersNotRestarted,
			"the RestoreJob was deleted: restart the remaining API servers manually. Their Pods: %s%s",
			summary.Progress(), restartProblemsNote(restart))
	case summary.Done() || !replace.RestartsAPIServers(rc.State):
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonConsumersNotRestarted,
			"tenant API server Pods: %s%s", summary.Progress(), restartProblemsNote(restart))
	default:
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonRestartingConsumers,
			"tenant API server Pods: %s", summary.Progress())
	}
}

// setRestartSkippedCondition reports why the job leaves the restart of all API servers to the user, if it does.
func setRestartSkippedCondition(s state.Observed, c status.Conditions) {
	const condition = backupsv1alpha1.ConditionConsumersRestarted
	const advice = "restart the API servers that use this etcd manually"
	outcome := s.Checkpoint.Outcome

	switch {
	case outcome.CallsForRestart() && s.Checkpoint.SkipAPIServerRestart:
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonConsumersDeclined,
			"spec.options.restartConsumers is false: %s", advice)
	case outcome.Reason == backupsv1alpha1.ReasonIncomplete && !outcome.Serving:
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonConsumersNotRestarted,
			"the cluster was not seen to serve its clients at the deadline. Once it does, %s", advice)
	case s.Job.Deleting && s.Ours() && s.Bootstrapped():
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonConsumersNotRestarted,
			"the RestoreJob was deleted: %s", advice)
	}
}

// restartProblemsNote names the first failure and the first error of a restart of API servers. It does not use the
// report's summary, which shortens each failure and would cut off its remedy.
func restartProblemsNote(restart *kamaji.Restart) string {
	var note strings.Builder
	for _, pod := range restart.Pods {
		if pod.State == kamaji.RestartFailed {
			fmt.Fprintf(&note, "; %s/%s: %s", pod.Namespace, pod.Name, pod.Message)
			break
		}
	}
	if len(restart.Errors) > 0 {
		note.WriteString("; " + restart.Errors[0])
	}
	return note.String()
}

// setFencedCondition reports whether the fence works. After the deletion, the condition keeps the result of the last
// probe.
func setFencedCondition(rc *steps.Context, c status.Conditions) {
	const condition = backupsv1alpha1.ConditionFenced
	s := rc.State

	// Before the intent to delete, the condition only shows the wait for the fence to take effect.
	if !s.Checkpoint.HasIntent(checkpoint.StepDelete) {
		// Lock.Fenced means that the fence is set. Gates.Fenced means that a probe has confirmed it.
		unconfirmed := s.Lock.Fenced && !s.Gates.Fenced
		if unconfirmed && state.Reversible(s) {
			reason := backupsv1alpha1.ReasonFencing
			if s.Now.Sub(s.Lock.FencedAt) >= replace.FenceGrace {
				reason = backupsv1alpha1.ReasonFenceMissing
			}
			c.Set(condition, metav1.ConditionFalse, reason, "the API server does not refuse an empty EtcdCluster yet")
		}
		return
	}

	if s.Lock.Fenced {
		// MissingFence is the flag --allow-missing-fence. Without it, the restore has come this far only with a
		// confirmed fence.
		enforced := !rc.MissingFence || s.Gates.Fenced
		if enforced {
			c.Set(condition, metav1.ConditionTrue, backupsv1alpha1.ReasonFenced,
				"only this restore can create the EtcdCluster, by Lease %s", s.Lock.Name)
			return
		}
		if !state.Decided(s) {
			c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonFenceMissing,
				"the API server does not refuse an empty EtcdCluster, which --allow-missing-fence permits: "+
					"do not edit the application or resume its release now")
			return
		}
	}

	// Decided means that the outcome is recorded. Only then does the restore remove its fence.
	if state.Decided(s) && !s.Lock.Fence {
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonFenceLifted,
			"the creation of the EtcdCluster is no longer restricted")
	}
}

// setHealthConditions sets the conditions Serving and Whole, which describe the recreated cluster.
func setHealthConditions(s state.Observed, c status.Conditions) {
	if !s.Ours() || s.RollingBack() {
		return
	}

	outcome := s.Checkpoint.Outcome
	switch {
	case outcome == nil:
		if s.Serving() {
			setServingCondition(s, c)
		}
		c.Set(backupsv1alpha1.ConditionWhole, metav1.ConditionFalse, backupsv1alpha1.ReasonWaitingForMembers,
			"%s", s.Progress())
	case outcome.Succeeded:
		setServingCondition(s, c)
		c.Set(backupsv1alpha1.ConditionWhole, metav1.ConditionTrue, backupsv1alpha1.ReasonAllMembersAgree,
			"%s", outcome.Message)
	default:
		c.Set(backupsv1alpha1.ConditionWhole, metav1.ConditionFalse, outcome.Reason, "%s", outcome.Message)
	}
}

// setServingCondition sets the condition Serving to true. It leaves a true condition as it is, because the time of that
// condition is used to measure the downtime.
func setServingCondition(s state.Observed, c status.Conditions) {
	if s.Job.Serving {
		return
	}
	c.Set(backupsv1alpha1.ConditionServing, metav1.ConditionTrue, backupsv1alpha1.ReasonRestoredRevisionServed,
		"a member of cluster %s answers at revision %d or above", s.Cluster.ClusterID, s.Checkpoint.BootstrapRevision())
}
