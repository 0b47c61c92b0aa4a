package retention

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// unmanagedCounts counts the Backups to which no retention rule applies, by the reason why they are exempt.
type unmanagedCounts map[retentionpolicy.Exemption]int

// add counts a Backup, unless the rules apply to it, or a user has already decided to keep or delete it. The
// import of a file is such a decision.
func (u unmanagedCounts) add(backup *backupsv1alpha1.Backup, exemption retentionpolicy.Exemption) {
	if exemption.Reason == "" {
		return
	}
	pinnedOrMarked := backup.Annotations[backupsv1alpha1.AnnotationRemove] != ""
	if pinnedOrMarked || backupstrategy.KindOf(backup) == backupstrategy.FromFile || !backup.DeletionTimestamp.IsZero() {
		return
	}
	if deleted, _ := backupsv1alpha1.DeletedOf(backup); !deleted.ExpiresAt.IsZero() {
		return // It expires with its deleted application.
	}
	u[exemption]++
}

// planToEdit names the Plan that a user has to edit, in the messages of a Plan's conditions.
func planToEdit(plan *backupsv1alpha1.Plan) string { return "Plan " + plan.NameToEdit() }

// planForSettings is like planToEdit, for the annotations that a default Plan does not accept.
func planForSettings(plan *backupsv1alpha1.Plan) string {
	if plan.IsDefault() {
		return "a Plan of your own"
	}
	return planToEdit(plan)
}

// describe returns the reason and message of the condition UnmanagedBackups. Both are empty if no Backup was counted.
func (u unmanagedCounts) describe(plan string) (reason, message string) {
	exemptions := slices.SortedFunc(maps.Keys(u), func(a, b retentionpolicy.Exemption) int {
		return strings.Compare(a.Reason+a.Subject, b.Reason+b.Subject)
	})
	if len(exemptions) == 0 {
		return "", ""
	}

	total := 0
	details := make([]string, 0, len(exemptions))
	for _, exemption := range exemptions {
		total += u[exemption]
		details = append(details, fmt.Sprintf("%d %s", u[exemption], explainExemption(exemption, plan)))
	}
	message = fmt.Sprintf("No retention rule applies to %s: %s",
		text.Count(total, "Backup"), strings.Join(details, "; "))
	return exemptions[0].Reason, message
}

// explainExemption says why some Backups are unmanaged, and what a user can do about it. The text follows their number.
func explainExemption(exemption retentionpolicy.Exemption, plan string) string {
	switch exemption.Reason {
	case backupsv1alpha1.ReasonNotAdopted:
		return fmt.Sprintf("imported (to adopt a Backup, remove its label %s)", backupsv1alpha1.LabelImported)
	case backupsv1alpha1.ReasonFailedRestore:
		return fmt.Sprintf("kept for the failed RestoreJob %q (delete that job once the failure is resolved)",
			exemption.Subject)
	case backupsv1alpha1.ReasonEarlierLineage:
		return fmt.Sprintf("of an earlier lineage (if its data is no longer needed, annotate %s with %s=%s)",
			plan, backupsv1alpha1.AnnotationReleaseLineages, exemption.Subject)
	default:
		return fmt.Sprintf("of Plan %q, which this application no longer has "+
			"(recreate it, or annotate each Backup with %s=true or false)",
			exemption.Subject, backupsv1alpha1.AnnotationRemove)
	}
}

// describeLogHolder returns the message of the condition ChangeLogHeld.
func describeLogHolder(holder retentionpolicy.Candidate, plan string) string {
	var effect string
	switch {
	case holder.MayBeImportedBase:
		effect = "is imported, and may keep"
	case holder.Pinned:
		effect = "is pinned, and keeps"
	default:
		effect = "is manual, and keeps"
	}
	return fmt.Sprintf("Backup %s %s the change log from %s on, past the Plan's retention. "+
		"To free the space, set changeLog.retention on %s, or annotate the Backup with %s=true",
		holder.Name, effect, text.Date(holder.TakenAt), plan, backupsv1alpha1.AnnotationRemove)
}
