package retentionpolicy

import (
	"maps"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
)

// Candidate is what Evaluate needs to know about a Backup.
type Candidate struct {
	Name    string
	TakenAt time.Time
	// Plan is the name of the Plan that the Backup refers to, or "".
	Plan string
	// ReplacedPolicy is set for a run of a default Plan that another Plan has replaced. It is the default Plan's policy.
	ReplacedPolicy *backupstrategy.Retention
	// Manual means that the Backup refers to a Plan, but is not one of that Plan's runs.
	Manual bool
	// ExtraBase means that the Backup was taken outside the schedule, because a change log needed a base, or after a
	// recovery. It expires under the same rules as the scheduled runs, but displaces none of them.
	ExtraBase bool
	// FollowsRestore means that the Backup is the run that a restore has requested. It makes no other Backup expire: the
	// restore may be undone, and other control planes may have damage that has yet to be repaired.
	FollowsRestore bool
	// RestoredAt is when the Backup was last restored, if it records that.
	RestoredAt time.Time
	// Pinned means that a user keeps the Backup from the rules.
	Pinned bool
	// LogID is the change log of which the Backup is a base, or "".
	LogID string
	// MayBeImportedBase means that the Backup is an import of a snapshot of the running cluster. Only the store knows
	// whether it is a base.
	MayBeImportedBase bool
	// Delegated means that the Backup was taken for Kubernetes applications. It is either a run that the tenants
	// below the etcd's owner (its descendants) share, or the safety snapshot of an application's restore.
	Delegated bool
	// RestoreSucceeded means that the Backup is the safety snapshot of a successful restore. SafetyMaxAge is the age at
	// which such a Backup expires, or 0.
	RestoreSucceeded bool
	SafetyMaxAge     time.Duration
	// Usable means that the Backup can be restored, as far as is known.
	Usable bool
	// Good means that the Backup can replace older Backups.
	Good bool
	// FailedAt is when the Backup's verification failed, or zero.
	FailedAt time.Time
	// Verified means that the Backup's snapshot passed verification.
	Verified bool
	// Protected says why no rule may delete the Backup: it is pinned or exempt, or a restore may need it. It is empty
	// if the rules apply.
	Protected string
	// HeldUntil is the time until which the Backup waits for its copy in a mirror. It is zero if no copy is pending.
	HeldUntil time.Time
	// MarkedBy is the name of the Plan that has marked the Backup for deletion, or "". Evaluate ignores it.
	MarkedBy string
	// NeededByLog means that changeLog.retention needs the Backup as a base. The Backup is either within that period,
	// or the newest base before the period.
	NeededByLog bool
	// ControlPlanes has the UID of each control plane in the snapshot, by namespace/name. HalfRestored lists the
	// control planes whose restore was unfinished when the snapshot was taken, and NotWhole those that were not whole
	// for another reason. All are set only for a good Backup.
	ControlPlanes map[string]string
	HalfRestored  []string
	NotWhole      []string
}

// supersedesOlder reports whether older Backups may expire because this one exists.
func (c Candidate) supersedesOlder() bool { return c.Good && !c.FollowsRestore }

func (c Candidate) isRunOf(plan string) bool { return c.Plan == plan && !c.Manual }

// CandidateOf collects the facts about a Backup. evaluated is false for a Backup that counts as deleted already,
// because it is being deleted or a user has marked it for deletion.
//
// A mark that retention itself has set is ignored, so that the result does not depend on earlier progress.
func (s Scope) CandidateOf(
	backup *backupsv1alpha1.Backup, restores []backupsv1alpha1.RestoreJob,
) (candidate Candidate, evaluated bool) {
	markedBy := ""
	if backupsv1alpha1.ToRemove(backup) {
		markedBy = backup.Annotations[backupsv1alpha1.AnnotationRemoveBy]
		if markedBy == "" { // Retention always names its Plan, so a user has set this mark.
			return Candidate{}, false
		}
		backup = withoutDeletionMark(backup)
	}

	candidate = Candidate{
		Name:       backup.Name,
		TakenAt:    timeTaken(backup),
		Usable:     deletionmark.IsUsable(backup),
		FailedAt:   timeFailed(backup),
		Verified:   deletionmark.IsVerified(backup),
		Protected:  s.whyProtected(backup, restores),
		HeldUntil:  mirroring.HoldUntil(backup),
		MarkedBy:   markedBy,
		Pinned:     IsPinned(backup),
		RestoredAt: backupstrategy.RestoresOf(backup).Last(),
	}
	candidate.NeededByLog = NeededByLog(backup)
	candidate.MayBeImportedBase = backupsv1alpha1.IsImported(backup) && s.ofRunningCluster(backup)
	if base, isBase := changelogstate.BaseOf(backup); isBase {
		candidate.LogID = base.LogID
	}

	// The Backups of an earlier lineage can be deleted once a user has released that lineage, but they never displace
	// the Backups of the running cluster.
	candidate.Good = deletionmark.CanReplaceOlder(backup) && s.inRunningLineage(backup)
	if candidate.Good {
		state := goodstate.OfBackup(backup)
		candidate.ControlPlanes = state.ControlPlanes
		candidate.HalfRestored = state.HalfRestored
		candidate.NotWhole = state.NotWhole
	}

	if backup.Spec.PlanRef != nil {
		candidate.Plan = backup.Spec.PlanRef.Name
		candidate.Manual = !IsRun(backup)
		candidate.ExtraBase = recoveryName.MatchString(backup.Name) || IsBaseName(backup.Name)
		candidate.FollowsRestore = IsRestoredRun(backup.Name)
	}
	if s.isOfReplacedPlan(backup) {
		candidate.ReplacedPolicy = new(recordedPolicy(backup))
	}
	// SafetyFor names the RestoreJob that took the Backup as its safety snapshot. A delegate is the RestoreJob that the
	// controller creates on behalf of a Kubernetes application.
	isApplicationSafetySnapshot := backupsv1alpha1.IsDelegateName(backupstrategy.SafetyFor(backup))
	isRunForDescendants := candidate.ExtraBase && !candidate.Manual && IsSharedRun(backup.Name, candidate.Plan)
	candidate.Delegated = isApplicationSafetySnapshot || isRunForDescendants

	stamped := spelling.IsTrue(backup.Annotations[backupsv1alpha1.AnnotationRestoreSucceeded])
	candidate.RestoreSucceeded = stamped && backupstrategy.KindOf(backup).IsSafety()
	candidate.SafetyMaxAge = s.SafetyMaxAge

	return candidate, backup.DeletionTimestamp.IsZero()
}

// IsRun reports whether a Backup was taken for its Plan, and not by a user's own BackupJob.
func IsRun(backup *backupsv1alpha1.Backup) bool {
	plan := backup.Spec.PlanRef
	return plan != nil && (recoveryName.MatchString(backup.Name) || isPlanRun(backup.Name, plan.Name, timeTaken(backup)))
}

// withoutDeletionMark returns a shallow copy of a Backup that is not marked for deletion, and whose deletion has not
// begun.
func withoutDeletionMark(backup *backupsv1alpha1.Backup) *backupsv1alpha1.Backup {
	unmarked := *backup
	unmarked.Annotations = maps.Clone(backup.Annotations)
	delete(unmarked.Annotations, backupsv1alpha1.AnnotationRemove)
	if deletionmark.DeletionBegun(backup) {
		unmarked.Labels = maps.Clone(backup.Labels)
		delete(unmarked.Labels, backupsv1alpha1.LabelVerification)
	}
	return &unmarked
}

// timeTaken returns when a Backup was taken, or when it was created if it does not record that.
func timeTaken(backup *backupsv1alpha1.Backup) time.Time {
	if backup.Spec.TakenAt.Time.IsZero() {
		return backup.CreationTimestamp.Time
	}
	return backup.Spec.TakenAt.Time
}

// timeFailed returns when a Backup's Ready condition became False. It returns zero if the condition is not False.
func timeFailed(backup *backupsv1alpha1.Backup) time.Time {
	ready := meta.FindStatusCondition(backup.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready == nil || ready.Status != metav1.ConditionFalse {
		return time.Time{}
	}
	return ready.LastTransitionTime.Time
}

// RetainedByLog reports whether changeLog.retention needs a Backup as a base.
func RetainedByLog(backup metav1.Object) bool {
	base, _ := changelogstate.BaseOf(backup)
	return base.Retained
}

// NeededByLog reports whether changeLog.retention keeps a Backup from the rules. It keeps no broken Backup.
func NeededByLog(backup *backupsv1alpha1.Backup) bool {
	return RetainedByLog(backup) && deletionmark.IsUsable(withoutDeletionMark(backup))
}
