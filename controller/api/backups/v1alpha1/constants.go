package v1alpha1

// BackupJobPhase summarizes the state of a BackupJob.
type BackupJobPhase string

// Phases of a BackupJob. The phase is empty until the job is first reconciled.
const (
	BackupJobPending   BackupJobPhase = "Pending"
	BackupJobRunning   BackupJobPhase = "Running"
	BackupJobSucceeded BackupJobPhase = "Succeeded"
	BackupJobFailed    BackupJobPhase = "Failed"
)

// Terminal reports whether the phase is final.
func (p BackupJobPhase) Terminal() bool { return p == BackupJobSucceeded || p == BackupJobFailed }

// RestoreJobPhase summarizes the state of a RestoreJob.
type RestoreJobPhase string

// Phases of a RestoreJob. The phase is empty until the job is first reconciled.
const (
	RestoreJobPending   RestoreJobPhase = "Pending"
	RestoreJobRunning   RestoreJobPhase = "Running"
	RestoreJobSucceeded RestoreJobPhase = "Succeeded"
	RestoreJobFailed    RestoreJobPhase = "Failed"
)

// Terminal reports whether the phase is final.
func (p RestoreJobPhase) Terminal() bool { return p == RestoreJobSucceeded || p == RestoreJobFailed }

// BackupPhase summarizes the state of a Backup.
type BackupPhase string

// Phases of a Backup.
const (
	BackupPending BackupPhase = "Pending"
	BackupReady   BackupPhase = "Ready"
	BackupFailed  BackupPhase = "Failed"
)

// PlanScheduleType is the format of a Plan's schedule.
type PlanScheduleType string

// PlanScheduleCron is the default and only schedule type.
const PlanScheduleCron PlanScheduleType = "cron"

// Applications that Cozystack's own API serves.
const (
	// DefaultApplicationGroup applies to an application reference or selector without a group.
	DefaultApplicationGroup = "apps.cozystack.io"
	// DefaultApplicationVersion is the version in which that group serves its kinds.
	DefaultApplicationVersion = "v1alpha1"
	// EtcdApplicationKind is the kind of application that this project backs up.
	EtcdApplicationKind = "Etcd"
)

// Labels that Cozystack puts on the children of a job.
const (
	LabelBackupJobName      = "backups.cozystack.io/owned-by.BackupJobName"
	LabelBackupJobNamespace = "backups.cozystack.io/owned-by.BackupJobNamespace"
)

// LabelFinished is set on completed BackupJobs and their EtcdSnapshots. The controller ignores objects with this label,
// so a job that still has to run must not have it.
const LabelFinished = "cozy-etcd.io/finished"

// Labels for selecting Backups.
const (
	// LabelApplication is the name of the application. It is absent if the name is too long for a label.
	LabelApplication = "cozy-etcd.io/application"
	// LabelVerification is the level of verification that the Backup has passed.
	LabelVerification = "cozy-etcd.io/proof"
)

// Values of LabelVerification. From Pending to Restorable, each level includes the previous one.
const (
	// VerificationPending means that the object has not been checked yet.
	VerificationPending = "Pending"
	// VerificationStored means that the object exists and has the recorded size.
	VerificationStored = "Stored"
	// VerificationVerified means that the entire object was read, and all hashes and pages are intact.
	VerificationVerified = "Verified"
	// VerificationRestorable means that a test restore started an etcd from the snapshot and found all keys.
	VerificationRestorable = "Restorable"
	// VerificationFailed means that the object was missing or damaged when it was last checked.
	VerificationFailed = "Failed"
	// VerificationDeletionBegun means that the controller has begun to delete the object, and has not verified it since.
	VerificationDeletionBegun = "DeletionBegun"
)

// AnnotationNextVerification on a Backup is the time of its next verification. A value that is not a time, such as "now",
// requests a verification at once.
const AnnotationNextVerification = "cozy-etcd.io/next-proof"

// AnnotationGeneratedJob marks a RestoreJob that an EtcdOpsRequest has created. Its value is the job's name. So the
// annotation has no effect on a copy of the job that has another name.
const AnnotationGeneratedJob = "cozy-etcd.io/generated-job"

// AnnotationDataBytes on a verified Backup is the size of its snapshot's live keys and values, in total and by key
// prefix, as JSON.
const AnnotationDataBytes = "cozy-etcd.io/data-bytes"

// AnnotationBackupClass on a Backup names the BackupClass of its BackupJob. Other Backups, and those of earlier
// releases, do not have it.
const AnnotationBackupClass = "cozy-etcd.io/backup-class"

// LabelDriver is set on the EtcdSnapshots and Backups that this controller creates, and on the RestoreJobs that it has
// started. The admission policies that block Cozystack's built-in driver exempt objects with this label.
const LabelDriver = "cozy-etcd.io/driver"

// LabelDriverUs is the value of LabelDriver.
const LabelDriverUs = "etcd-controller"

// LabelRestoreJobName is the name of a RestoreJob, on its safety snapshot and on the Backup of that snapshot.
const LabelRestoreJobName = "cozy-etcd.io/restorejob"

// Labels of a Secret with S3 credentials that Cozystack copied into a tenant's namespace.
const (
	LabelManagedBy                = "apps.cozystack.io/managed-by"
	LabelManagedByCozystackBackup = "cozystack-backups"
)

// Finalizers that Cozystack's built-in driver sets on Backups and RestoreJobs.
const (
	CozystackCleanupFinalizer       = "backups.cozystack.io/cleanup"
	CozystackVeleroCleanupFinalizer = "backups.cozystack.io/cleanup-velero"
)

// CozystackStrategyLease is the Lease that Cozystack's built-in driver holds while it is running.
const CozystackStrategyLease = "strategy.backups.cozystack.io"

// Keys of Backup.spec.driverMetadata that Cozystack's Etcd strategy writes and reads.
const (
	// MetadataBucket is the S3 bucket.
	MetadataBucket = "etcd.aenix.io/bucket"
	// MetadataEndpoint is the S3 endpoint's URL.
	MetadataEndpoint = "etcd.aenix.io/endpoint"
	// MetadataKey is the key prefix, not the object's key.
	MetadataKey = "etcd.aenix.io/key"
	// MetadataRegion is the S3 region.
	MetadataRegion = "etcd.aenix.io/region"
	// MetadataForcePathStyle is "true" or "false".
	MetadataForcePathStyle = "etcd.aenix.io/force-path-style"
	// MetadataCredentialsSecretName names the Secret in the Backup's namespace.
	MetadataCredentialsSecretName = "etcd.aenix.io/credentials-secret-name" //nolint:gosec // the name of a key
	// MetadataCASecretName and MetadataCASecretKey select the store's CAs in a Secret of the Backup's namespace.
	MetadataCASecretName = "etcd.aenix.io/ca-secret-name" //nolint:gosec // the name of a key
	MetadataCASecretKey  = "etcd.aenix.io/ca-secret-key"  //nolint:gosec // the name of a key
	// MetadataInsecureSkipTLSVerify is "true" or absent.
	MetadataInsecureSkipTLSVerify = "etcd.aenix.io/insecure-skip-tls-verify"
	// MetadataBackupName is the EtcdSnapshot's name, the object's file name without its extension.
	MetadataBackupName = "etcd.aenix.io/backup-name"
)

// Keys of Backup.spec.driverMetadata that this project adds.
const (
	// MetadataEtcdVersion is the version that the members ran, such as 3.6.11.
	MetadataEtcdVersion = "cozy-etcd.io/etcd-version"
	// MetadataClusterID is the etcd cluster ID in hex, as in status.clusterID of the EtcdCluster.
	MetadataClusterID = "cozy-etcd.io/cluster-id"
	// MetadataClusterUID is the EtcdCluster's UID.
	MetadataClusterUID = "cozy-etcd.io/cluster-uid"
	// MetadataRevision is a lower bound of the snapshot's revision, in decimal.
	MetadataRevision = "cozy-etcd.io/revision"
	// MetadataClusterSpec is the EtcdCluster's spec as JSON, without spec.bootstrap.
	MetadataClusterSpec = "cozy-etcd.io/cluster-spec"
	// MetadataOnlyPrefix is the prefix of the keys in a snapshot of one control plane. Other Backups lack it.
	MetadataOnlyPrefix = "cozy-etcd.io/only-prefix"
)

// The document in Backup.status.underlyingResources of the Etcd strategy.
const (
	UnderlyingSnapshotKind       = "EtcdBackupSnapshot"
	UnderlyingSnapshotAPIVersion = Group + "/v1alpha1"
	// UnderlyingControlPlaneKind is the kind for a snapshot of one control plane. A program that does not know it
	// refuses the Backup.
	UnderlyingControlPlaneKind = "EtcdControlPlaneSnapshot"
	// UnderlyingEncryptedKind is the kind for an encrypted snapshot of a whole etcd, for the same reason.
	UnderlyingEncryptedKind = "EtcdEncryptedSnapshot"
)
