package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Keys of Backup.spec.driverMetadata that describe where the data came from. A stored Backup may lack them.
const (
	// MetadataLineage is the lineage of the EtcdCluster that was backed up.
	MetadataLineage = "cozy-etcd.io/lineage"
	// MetadataControlPlanes lists, as JSON, the control planes that used the etcd when the snapshot was requested.
	MetadataControlPlanes = "cozy-etcd.io/control-planes"
	// MetadataSafetyFor names the RestoreJob that took the Backup as its safety snapshot.
	MetadataSafetyFor = "cozy-etcd.io/safety-for"
)

// Annotations that record and release lineages. A lineage is an EtcdCluster and the clusters that were restored from
// it. A cluster whose revision goes back starts a new one, and gets AnnotationLineage with its ID.
const (
	// AnnotationRestoredLineage on an EtcdCluster holds the lineage that it continues, the snapshot that it was
	// restored from, and the revision that it started at.
	AnnotationRestoredLineage = "cozy-etcd.io/restored-lineage"
	// AnnotationLineage on a Backup that was written without a lineage holds the lineage that it joined later.
	AnnotationLineage = "cozy-etcd.io/lineage"
	// AnnotationReleaseLineages on a Plan lists earlier lineages. The Plan's retention rules may delete the Backups of
	// these lineages, which they would otherwise keep.
	AnnotationReleaseLineages = "cozy-etcd.io/release-lineages"
)

// LabelImported is set on Backups that an import created. No retention rule deletes such a Backup. A user adopts the
// Backup by removing the label, and retention then applies to it.
const LabelImported = "cozy-etcd.io/imported"

// LabelFromFile is set on a Backup that was imported from a file, for readers that see only its metadata.
const LabelFromFile = "cozy-etcd.io/from-file"

// AnnotationAwaitsReady on a Backup names the control planes that had yet to start or were half restored, as
// namespace/name and separated by spaces. Once one of them is ready, the controller takes a run of the etcd's Plan, and
// removes the annotation.
const AnnotationAwaitsReady = "cozy-etcd.io/awaits-ready"

// AnnotationHalfRestored on a TenantControlPlane means that a restore wrote only some of its keys. Any value counts.
const AnnotationHalfRestored = "cozy-etcd.io/half-restored"

// ConditionHalfRestored of a Backup is True if its snapshot contains half-restored control planes. Its reason is
// ReasonWriteUnfinished.
const ConditionHalfRestored = "HalfRestored"

// ConditionUnmanagedBackups of a Plan with retention rules counts the Backups of its application that no rule can
// delete. It is absent if there are none.
const ConditionUnmanagedBackups = "UnmanagedBackups"

// Reasons why no retention rule can delete a Backup.
const (
	ReasonEarlierLineage = "EarlierLineage"
	ReasonFailedRestore  = "FailedRestore"
	ReasonNotAdopted     = "NotAdopted"
	ReasonPlanNotFound   = "PlanNotFound"
)

// ConditionChangeLogHeld of a Plan with retention rules names a pinned, manual or imported base that keeps the change
// log for longer than the rules would. It is absent if there is none.
const ConditionChangeLogHeld = "ChangeLogHeld"

// ReasonBaseKept is the reason of ConditionChangeLogHeld.
const ReasonBaseKept = "BaseKept"

// IsImported reports whether a Backup was imported and has not been adopted.
func IsImported(backup metav1.Object) bool {
	_, imported := backup.GetLabels()[LabelImported]
	return imported
}
