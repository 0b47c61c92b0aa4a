package backupstrategy

import (
	"cmp"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// RecordedLineage returns the ID of a Backup's lineage (see docs/concepts/glossary.md). The ID comes from the
// spec, or else from an annotation that was added later. The result is empty if there is neither.
func RecordedLineage(b *backupsv1alpha1.Backup) string {
	return cmp.Or(b.Spec.DriverMetadata[backupsv1alpha1.MetadataLineage],
		b.Annotations[backupsv1alpha1.AnnotationLineage])
}

// SafetyFor returns the name of the RestoreJob that took a Backup as its safety snapshot. It is empty for other
// Backups.
func SafetyFor(b *backupsv1alpha1.Backup) string {
	return cmp.Or(b.Spec.DriverMetadata[backupsv1alpha1.MetadataSafetyFor],
		b.Labels[backupsv1alpha1.LabelRestoreJobName])
}
