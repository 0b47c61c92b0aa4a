package backupstrategy

import (
	"cmp"
	"encoding/json"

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

// ControlPlanesOf returns the control planes that used the etcd when a Backup's snapshot was requested.
// Recorded is false if the Backup does not list them, which is not the same as an empty list.
func ControlPlanesOf(b *backupsv1alpha1.Backup) (controlPlanes []ManifestControlPlane, recorded bool) {
	raw := b.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes]
	if err := json.Unmarshal([]byte(raw), &controlPlanes); err != nil {
		return nil, false
	}
	return controlPlanes, controlPlanes != nil
}

// EncodeControlPlanes returns the value of Facts.ControlPlanes. Nil means "not known" and gives the empty string.
func EncodeControlPlanes(controlPlanes []ManifestControlPlane) string {
	if controlPlanes == nil {
		return ""
	}

	raw, err := json.Marshal(controlPlanes)
	if err != nil {
		return ""
	}
	return string(raw)
}

// HalfRestored returns the half-restored control planes, as namespace/name. A control plane is half restored if a
// restore had written only some of its keys.
func HalfRestored(controlPlanes []ManifestControlPlane) []string {
	var names []string
	for _, p := range controlPlanes {
		if p.HalfRestored {
			names = append(names, p.Namespace+"/"+p.Name)
		}
	}
	return names
}
