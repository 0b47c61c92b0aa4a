package v1alpha1

// After a restore, the restored state is the newest good one. These keys record that. Their values name what was
// restored: the UID of a control plane, or WholeEtcd.
const (
	// AnnotationRestoredAt on a Backup says when it was restored, as a JSON object with a time for each thing that was.
	// The next restore of the same thing removes that entry.
	AnnotationRestoredAt = "cozy-etcd.io/restored-at"
	// MetadataAfterRestoreOf lists, with commas, what was restored before a run. It is an annotation of the BackupJob, and
	// a key in spec.driverMetadata of its Backup.
	MetadataAfterRestoreOf = "cozy-etcd.io/after-restore-of"

	// WholeEtcd stands for an etcd with all its control planes.
	WholeEtcd = "etcd"
)

// AnnotationSafetyFor on the Backup of a Kubernetes application says that it refers to a safety snapshot. It names the
// application's RestoreJob, or is UnknownRestoreJob.
const (
	AnnotationSafetyFor = MetadataSafetyFor
	UnknownRestoreJob   = "(unknown)"
)

// ReasonBackupNeeded is a Warning of a RestoreJob that could not make the restored state the newest good one.
const ReasonBackupNeeded = "BackupNeeded"
