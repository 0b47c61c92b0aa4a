package retentionpolicy

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// whyProtected returns why no rule may delete a Backup, or "" if the rules apply.
func (s Scope) whyProtected(backup *backupsv1alpha1.Backup, restores []backupsv1alpha1.RestoreJob) string {
	if IsPinned(backup) {
		return "pinned"
	}
	// The rules would treat it as broken, although its snapshot may be intact and the only one of its month.
	if deletionmark.DeletionBegun(backup) {
		return "its deletion was cancelled; waits for a verification"
	}
	if deletionmark.IsUndecryptable(backup) {
		return "no identity decrypts it"
	}

	if job := FailedRestoreOf(backup, restores); job != "" {
		return "failed RestoreJob " + job + " keeps it until that job is deleted"
	}
	for i := range restores {
		if restoreMayNeed(&restores[i], backup) {
			return "RestoreJob " + restores[i].Name + " may need it"
		}
	}

	exemption := s.ExemptionOf(backup)
	switch exemption.Reason {
	case "":
		return ""
	case backupsv1alpha1.ReasonNotAdopted:
		return "imported"
	case backupsv1alpha1.ReasonEarlierLineage:
		return "earlier lineage"
	default:
		return "Plan " + exemption.Subject + " no longer exists"
	}
}

// KeptUntilEdited reports whether no rule applies to a Backup until a user unpins it, adopts it, releases its lineage
// or recreates its Plan.
func (s Scope) KeptUntilEdited(backup *backupsv1alpha1.Backup) bool {
	return IsPinned(backup) || s.ExemptionOf(backup).Reason != ""
}

// IsPinned reports whether a user has set AnnotationRemove to a value such as "false", to keep the Backup. A misspelled
// name of the annotation pins the Backup too, whatever the value, because a deletion cannot be undone.
func IsPinned(backup metav1.Object) bool {
	if backupsv1alpha1.ToKeep(backup) {
		return true
	}
	for _, mistake := range spelling.Annotations(backup.GetAnnotations()) {
		if spelling.Prefix+mistake.Meant == backupsv1alpha1.AnnotationRemove {
			return true
		}
	}
	return false
}

// FailedRestoreOf returns the name of a RestoreJob that has failed and therefore protects a Backup, or "".
func FailedRestoreOf(backup *backupsv1alpha1.Backup, restores []backupsv1alpha1.RestoreJob) string {
	for i := range restores {
		job := &restores[i]
		if restoreMayNeed(job, backup) && !deletionmark.RestoreInProgress(job) {
			return job.Name
		}
	}
	return ""
}

// restoreMayNeed reports whether a restore may still need a Backup. That includes a restore that has failed, because a
// user may retry it.
func restoreMayNeed(job *backupsv1alpha1.RestoreJob, backup *backupsv1alpha1.Backup) bool {
	if !deletionmark.RestoreUses(job, backup) {
		return false
	}
	if deletionmark.RestoreInProgress(job) {
		return true
	}

	// A Kubernetes application may belong to a child tenant, while the etcd and its Backups belong to the parent. Its
	// restore protects the Backup only after a failure during the write. Otherwise the child could pin the parent's
	// Backups with restores that wrote nothing.
	if backupsv1alpha1.IsDelegateName(job.Name) {
		return status.ReadyReason(job.Status.Conditions) == backupsv1alpha1.ReasonWriteUnfinished
	}
	return job.Status.Phase != backupsv1alpha1.RestoreJobSucceeded
}
