package restorejob

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// telling writes the status.
type telling struct{ *world.World }

// domainConditions say how far the restore has come. A condition that became true stays so, except for the suspension, which is undone at the end.
func (w telling) domainConditions(c status.Conditions) {
	s := w.Seen
	if s.Checkpoint == nil {
		return
	}
	c.Set(backupsv1alpha1.ConditionCaptured, metav1.ConditionTrue, backupsv1alpha1.ReasonCaptured, "sha256 %s of the spec from %s, in record %s",
		s.Checkpoint.SHA256, w.Checkpoint.SpecFrom, checkpoint.Name(w.Job.UID))
	w.wayBackConditions(c)
	w.suspendedCondition(c)
	w.reportedCondition(c)
	w.consumersCondition(c)
	w.fencedCondition(c)
	if !s.Checkpoint.DeleteIntended {
		meta.RemoveStatusCondition(c.List, backupsv1alpha1.ConditionDeleted) // of an intent that was taken back
		return
	}
	if s.Remains() && !s.Ours() && !s.RollingBack() {
		c.Set(backupsv1alpha1.ConditionDeleted, metav1.ConditionFalse, backupsv1alpha1.ReasonWaitingForDeletion, "%s", s.Remaining())
		return
	}
	if s.Checkpoint.Outcome == nil || s.Ours() {
		c.Set(backupsv1alpha1.ConditionDeleted, metav1.ConditionTrue, backupsv1alpha1.ReasonFormerClusterGone, "nothing is left of the former cluster %s", w.Checkpoint.OldUID)
	}
	w.wholeConditions(c)
}

func (w telling) suspendedCondition(c status.Conditions) {
	s := w.Seen
	switch {
	case s.Release == nil && !s.Checkpoint.HasRelease:
		c.Set(backupsv1alpha1.ConditionSuspended, metav1.ConditionFalse, backupsv1alpha1.ReasonNoHelmRelease, "no HelmRelease manages the cluster")
	case s.Release == nil || !s.Checkpoint.SuspendIntended:
	case s.Release.Suspended && s.Checkpoint.WasSuspended:
		c.Set(backupsv1alpha1.ConditionSuspended, metav1.ConditionTrue, backupsv1alpha1.ReasonSuspendedBefore, "HelmRelease %q was suspended before and stays so", s.Release.Name)
	case s.Release.Suspended:
		c.Set(backupsv1alpha1.ConditionSuspended, metav1.ConditionTrue, backupsv1alpha1.ReasonSuspended, "HelmRelease %q is suspended by this restore", s.Release.Name)
	default:
		c.Set(backupsv1alpha1.ConditionSuspended, metav1.ConditionFalse, backupsv1alpha1.ReasonResumed, "HelmRelease %q is not suspended", s.Release.Name)
	}
}

func (w telling) wholeConditions(c status.Conditions) {
	s := w.Seen
	switch {
	case !s.Ours() || s.RollingBack():
	case s.Checkpoint.Outcome != nil && s.Checkpoint.Outcome.Succeeded:
		w.servingCondition(c)
		c.Set(backupsv1alpha1.ConditionWhole, metav1.ConditionTrue, backupsv1alpha1.ReasonAllMembersAgree, "%s", s.Checkpoint.Outcome.Message)
	case s.Checkpoint.Outcome != nil:
		c.Set(backupsv1alpha1.ConditionWhole, metav1.ConditionFalse, s.Checkpoint.Outcome.Reason, "%s", s.Checkpoint.Outcome.Message)
	default:
		if s.Serving() {
			w.servingCondition(c)
		}
		c.Set(backupsv1alpha1.ConditionWhole, metav1.ConditionFalse, backupsv1alpha1.ReasonWaitingForMembers, "%s", s.Progress())
	}
}

// servingCondition keeps the first message, whose time is the one that counts.
func (w telling) servingCondition(c status.Conditions) {
	if s := w.Seen; !s.Job.Serving {
		c.Set(backupsv1alpha1.ConditionServing, metav1.ConditionTrue, backupsv1alpha1.ReasonRestoredRevisionServed,
			"a member of cluster %s answers at revision %d or above", s.Cluster.ClusterID, s.Checkpoint.Revision)
	}
}

// reportedCondition says where the report is, and warns before the start of what does not come back.
func (w telling) reportedCondition(c status.Conditions) {
	f := w.Checkpoint.Findings
	if f == nil {
		return
	}
	message := "the live keys were not compared"
	if s := f.Scope; s != nil {
		message = fmt.Sprintf("below %s %s, %d %s and %d %s", w.Checkpoint.Prefix, vanishing(s.Vanish, "object"),
			s.Appear, text.Form(s.Appear, "appears", "appear"), s.Change, text.Form(s.Change, "changes", "change"))
	} else if f.Vanish != nil && f.Appear != nil {
		message = fmt.Sprintf("%s and %d %s", vanishing(f.Vanish.Keys, "key"), f.Appear.Keys, text.Form(f.Appear.Keys, "appears", "appear"))
	}
	switch {
	case w.Checkpoint.Unreported != "" && w.Seen.Job.Reported:
	case w.Checkpoint.Unreported != "":
		c.Set(backupsv1alpha1.ConditionReported, metav1.ConditionFalse, backupsv1alpha1.ReasonReportRefused, "%s; %s%s", w.Checkpoint.Unreported, message, f.Lost)
	case w.Report != nil:
		reason, lost := backupsv1alpha1.ReasonReported, w.Report.Annotations[backupsv1alpha1.AnnotationLost]
		if len(f.Warnings) > 0 {
			reason = backupsv1alpha1.ReasonReportHasWarnings
		}
		if lost != "" {
			reason = backupsv1alpha1.ReasonControlPlanesLost
		}
		c.Set(backupsv1alpha1.ConditionReported, metav1.ConditionTrue, reason, "%s%s; see ConfigMap %s%s",
			message, status.Brief(lost), w.Report.Name, w.Seen.Checkpoint.WarningsNote())
	}
}

func vanishing(n int64, noun string) string {
	return text.Count(n, noun) + text.Form(n, " vanishes", " vanish")
}

// wayBackConditions say what there is to go back to, and whether it came to that.
func (w telling) wayBackConditions(c status.Conditions) {
	s := w.Seen
	switch f := s.Safety; {
	case f.Off:
		c.Set(backupsv1alpha1.ConditionSafetyCopied, metav1.ConditionFalse, backupsv1alpha1.ReasonSafetySnapshotOff, "spec.options.safetySnapshot is false")
	case !f.Decided:
	case f.Skipped != "":
		c.Set(backupsv1alpha1.ConditionSafetyCopied, metav1.ConditionFalse, backupsv1alpha1.ReasonSafetySnapshotSkipped, "there is no safety copy: %s", f.Skipped)
	case f.Prepared || (f.Proven && s.Checkpoint.DeleteIntended):
		c.Set(backupsv1alpha1.ConditionSafetyCopied, metav1.ConditionTrue, backupsv1alpha1.ReasonSafetySnapshotStored, "Backup %q holds the state before the restore", f.Backup)
	default:
		c.Set(backupsv1alpha1.ConditionSafetyCopied, metav1.ConditionFalse, backupsv1alpha1.ReasonSnapshotRunning, "safety snapshot %q is under way", f.Name)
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
	// These two are about the data that were to be restored, and those are not there.
	c.Set(backupsv1alpha1.ConditionServing, metav1.ConditionFalse, reason, "%s", message)
	c.Set(backupsv1alpha1.ConditionWhole, metav1.ConditionFalse, reason, "%s", message)
}

// fencedCondition says whether an empty cluster is refused. After the deletion it stays as it was proven.
func (w telling) fencedCondition(c status.Conditions) {
	s := w.Seen
	kept := func(value metav1.ConditionStatus, reason, format string, args ...any) {
		c.Set(backupsv1alpha1.ConditionFenced, value, reason, format, args...)
	}
	switch {
	case state.Reversible(s) && s.Lock.Fenced && !s.Gates.Fenced:
		reason := backupsv1alpha1.ReasonFencing
		if s.Now.Sub(s.Lock.FencedAt) >= state.FenceGrace {
			reason = backupsv1alpha1.ReasonFenceMissing
		}
		kept(metav1.ConditionFalse, reason, "the API server does not refuse an empty EtcdCluster yet")
	case s.Checkpoint.DeleteIntended && s.Lock.Fenced && !state.Decided(s) && w.MissingFence && !s.Gates.Fenced:
		kept(metav1.ConditionFalse, backupsv1alpha1.ReasonFenceMissing, "the API server does not refuse an empty EtcdCluster, which --allow-missing-fence lets pass: "+
			"nobody may edit the application or resume its release now")
	case s.Checkpoint.DeleteIntended && s.Lock.Fenced && (!w.MissingFence || s.Gates.Fenced):
		kept(metav1.ConditionTrue, backupsv1alpha1.ReasonFenced, "only this restore can create the EtcdCluster, by Lease %s", s.Lock.Name)
	case state.Decided(s) && s.Checkpoint.DeleteIntended && !s.Lock.Fence:
		kept(metav1.ConditionFalse, backupsv1alpha1.ReasonFenceLifted, "anybody can create the EtcdCluster")
	}
}

// consumersCondition shows the restart of the API servers, which is no part of the restore's own success.
func (w telling) consumersCondition(c status.Conditions) {
	o := w.Seen.Checkpoint.Outcome
	if o == nil || !o.Returned() || w.Seen.Checkpoint.DryRun {
		return
	}
	kind := backupsv1alpha1.ConditionConsumersRestarted
	if w.Seen.Checkpoint.KeepConsumers {
		c.Set(kind, metav1.ConditionFalse, backupsv1alpha1.ReasonConsumersDeclined, "spec.options.%s is false: restart the API servers that use this etcd by hand", state.OptionRestartConsumers)
		return
	}
	if w.Checkpoint.Consumers == nil {
		return
	}
	count := report.Count(w.Checkpoint.Consumers)
	if count.Empty() {
		return
	}
	switch {
	case count.Clean():
		c.Set(kind, metav1.ConditionTrue, backupsv1alpha1.ReasonConsumersRestarted, "Pods of API servers of control planes: %s", count.Mark())
	case count.Done() || !w.Seen.Restarting():
		c.Set(kind, metav1.ConditionFalse, backupsv1alpha1.ReasonConsumersNotRestarted, "Pods of API servers of control planes: %s%s", count.Mark(), firstTrouble(count))
	default:
		c.Set(kind, metav1.ConditionFalse, backupsv1alpha1.ReasonRestartingConsumers, "Pods of API servers of control planes: %s", count.Mark())
	}
}

func firstTrouble(c report.Consumers) string {
	message := ""
	if len(c.Failed.Names) > 0 {
		message += "; " + c.Failed.Names[0]
	}
	if len(c.Trouble) > 0 {
		message += "; " + c.Trouble[0]
	}
	return message
}

// leftBehind puts what a restore leaves as it is into words that stay true: nobody changes the conditions of a finished job when a person resumes the release, or
// the next restore lifts the fence.
func (w telling) leftBehind(c status.Conditions) {
	if meta.IsStatusConditionTrue(*c.List, backupsv1alpha1.ConditionSuspended) && w.Seen.Release != nil {
		c.Set(backupsv1alpha1.ConditionSuspended, metav1.ConditionUnknown, backupsv1alpha1.ReasonLeftBehind, "HelmRelease %q was suspended when the restore ended", w.Seen.Release.Name)
	}
	if meta.IsStatusConditionTrue(*c.List, backupsv1alpha1.ConditionFenced) {
		c.Set(backupsv1alpha1.ConditionFenced, metav1.ConditionUnknown, backupsv1alpha1.ReasonLeftBehind,
			"when the restore ended, only a RestoreJob could create the EtcdCluster, by Lease %s", w.Seen.Lock.Name)
	}
}

// completedAt is now, but for a job that had ended before: then it is what can still be known.
func (w telling) completedAt(now metav1.Time) *metav1.Time {
	if !w.Seen.EndedBefore() {
		return &now
	}
	if at := w.Job.Status.CompletedAt; at != nil {
		return at
	}
	if ready := meta.FindStatusCondition(w.Job.Status.Conditions, backupsv1alpha1.ConditionReady); ready != nil {
		return &ready.LastTransitionTime
	}
	return &now
}
