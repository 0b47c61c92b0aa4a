package expiry

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// CandidateOf also reports whether the Backup is to be evaluated. Retention's own marks are ignored, so that the result does not depend
// on earlier progress. A Backup that a user marked counts as deleted.
func (s Scope) CandidateOf(b *backupsv1alpha1.Backup, restores []backupsv1alpha1.RestoreJob) (c Candidate, evaluated bool) {
	if backupsv1alpha1.ToRemove(b) {
		if c.MarkedBy = b.Annotations[backupsv1alpha1.AnnotationRemoveBy]; c.MarkedBy == "" {
			return c, false
		}
		unmarked := *b
		unmarked.Annotations = maps.Clone(b.Annotations)
		delete(unmarked.Annotations, backupsv1alpha1.AnnotationRemove)
		b = &unmarked
	}
	c.Name, c.TakenAt, c.Protected = b.Name, b.Spec.TakenAt.Time, s.protection(b, restores)
	c.Usable, c.Verified, c.HeldUntil = deletionmark.IsUsable(b), deletionmark.IsVerified(b), offsite.HoldUntil(b)
	c.Good = deletionmark.CanReplaceOlder(b) && s.current(b) // a released lineage can be deleted, but never displaces the current one
	if c.Good {
		state := goodstate.OfBackup(b)
		c.ControlPlanes = state.ControlPlanes
		c.HalfRestored = state.HalfRestored
	}
	if ready := meta.FindStatusCondition(b.Status.Conditions, backupsv1alpha1.ConditionReady); ready != nil &&
		ready.Status == metav1.ConditionFalse {
		c.FailedAt = ready.LastTransitionTime.Time
	}
	if c.TakenAt.IsZero() {
		c.TakenAt = b.CreationTimestamp.Time
	}
	if b.Spec.PlanRef != nil {
		c.Plan, c.Manual = b.Spec.PlanRef.Name, !scheduled(b.Name, b.Spec.PlanRef.Name, c.TakenAt)
		c.ExtraBase = IsBaseName(b.Name)
	}
	c.Delegated = backupsv1alpha1.IsDelegateName(backupstrategy.SafetyFor(b)) || c.ExtraBase && !c.Manual && IsSharedRun(b.Name, c.Plan)
	c.NeededByLog = c.Usable && RetainedByLog(b)
	return c, b.DeletionTimestamp.IsZero()
}

// RetainedByLog reports whether changeLog.retention needs a Backup as a base.
func RetainedByLog(backup metav1.Object) bool {
	base, _ := logstate.BaseOf(backup)
	return base.Retained
}

// protection returns why no rule may delete a Backup, or "".
func (s Scope) protection(b *backupsv1alpha1.Backup, restores []backupsv1alpha1.RestoreJob) string {
	if pinned(b) {
		return "pinned"
	}
	if job := FailedRestoreOf(b, restores); job != "" {
		return "failed RestoreJob " + job + " keeps it until that job is deleted"
	}
	for i := range restores {
		if mayNeed(&restores[i], b) {
			return "RestoreJob " + restores[i].Name + " may need it"
		}
	}
	switch e := s.ExemptionOf(b); e.Reason {
	case "":
		return ""
	case backupsv1alpha1.ReasonNotAdopted:
		return "imported"
	case backupsv1alpha1.ReasonEarlierLineage:
		return "earlier lineage"
	default:
		return "Plan " + e.Subject + " no longer exists"
	}
}

// FailedRestoreOf names a RestoreJob that has ended in failure and keeps a Backup from retention, or returns "".
func FailedRestoreOf(b *backupsv1alpha1.Backup, restores []backupsv1alpha1.RestoreJob) string {
	for i := range restores {
		if j := &restores[i]; mayNeed(j, b) && !deletionmark.RestoreInProgress(j) {
			return j.Name
		}
	}
	return ""
}

// pinned reports whether a user wants a Backup kept. A misspelling of the annotation counts, because a deletion cannot be undone.
func pinned(b *backupsv1alpha1.Backup) bool {
	return backupsv1alpha1.ToKeep(b) || slices.ContainsFunc(spelling.Annotations(b.Annotations), func(m spelling.Mistake) bool {
		return spelling.Prefix+m.Meant == backupsv1alpha1.AnnotationRemove
	})
}

// mayNeed reports whether a restore may need a Backup. A failed restore may be retried, but a descendant cannot pin the owner's
// Backups with restores that wrote nothing.
func mayNeed(j *backupsv1alpha1.RestoreJob, b *backupsv1alpha1.Backup) bool {
	failed := j.Status.Phase != backupsv1alpha1.RestoreJobSucceeded
	if backupsv1alpha1.IsDelegateName(j.Name) {
		failed = status.ReadyReason(j.Status.Conditions) == backupsv1alpha1.ReasonWriteUnfinished
	}
	return deletionmark.RestoreUses(j, b) && (deletionmark.RestoreInProgress(j) || failed)
}
