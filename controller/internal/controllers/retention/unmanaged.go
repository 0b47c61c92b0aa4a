package retention

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// unmanaged counts Backups by their exemption.
type unmanaged map[expiry.Exemption]int

// add counts a Backup, unless rules apply to it or a user has already decided to keep or delete it.
func (u unmanaged) add(b *backupsv1alpha1.Backup, e expiry.Exemption) {
	if e.Reason != "" && b.Annotations[backupsv1alpha1.AnnotationRemove] == "" && b.DeletionTimestamp.IsZero() {
		u[e]++
	}
}

// describe returns the reason and message of the condition UnmanagedBackups. Both are empty if no Backup was counted.
func (u unmanaged) describe() (reason, message string) {
	all := slices.SortedFunc(maps.Keys(u), func(a, b expiry.Exemption) int {
		return strings.Compare(a.Reason+a.Subject, b.Reason+b.Subject)
	})
	if len(all) == 0 {
		return "", ""
	}
	total, details := 0, make([]string, 0, len(all))
	for _, e := range all {
		total += u[e]
		details = append(details, fmt.Sprintf("%d %s", u[e], explain(e)))
	}
	return all[0].Reason, fmt.Sprintf("No retention rule applies to %s: %s", text.Count(total, "Backup"), strings.Join(details, "; "))
}

func explain(e expiry.Exemption) string {
	switch e.Reason {
	case backupsv1alpha1.ReasonNotAdopted:
		return fmt.Sprintf("imported (to adopt a Backup, remove its label %s)", backupsv1alpha1.LabelImported)
	case backupsv1alpha1.ReasonFailedRestore:
		return fmt.Sprintf("kept for the failed RestoreJob %q (delete that job once the failure is resolved)", e.Subject)
	case backupsv1alpha1.ReasonEarlierLineage:
		return fmt.Sprintf("of an earlier lineage (if its data is no longer needed, annotate this Plan with %s=%s)",
			backupsv1alpha1.AnnotationReleaseLineages, e.Subject)
	}
	return fmt.Sprintf("of Plan %q, which this application no longer has (recreate it, or annotate each Backup with %s=true or false)",
		e.Subject, backupsv1alpha1.AnnotationRemove)
}
