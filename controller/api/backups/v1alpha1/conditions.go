package v1alpha1

// Condition types of every job. They follow kstatus: Ready is the result, Reconciling means that work is in progress,
// and Stalled means that a user has to intervene.
const (
	ConditionReady       = "Ready"
	ConditionReconciling = "Reconciling"
	ConditionStalled     = "Stalled"
)

// Condition types of a BackupJob.
const (
	// ConditionResolved means that the class, strategy and destination were found and are valid.
	ConditionResolved = "Resolved"
	// ConditionSnapshotStored means that the operator stored the snapshot and reported a valid artifact.
	ConditionSnapshotStored = "SnapshotStored"
)

// Condition types of a RestoreJob.
const (
	// ConditionCaptured means that the cluster's spec is saved in the checkpoint. The message holds the checkpoint's
	// sha256.
	ConditionCaptured = "Captured"
	// ConditionSuspended means that this job has suspended the HelmRelease.
	ConditionSuspended = "Suspended"
	// ConditionFenced means that only this restore can create the EtcdCluster.
	ConditionFenced = "Fenced"
	// ConditionSafetyCopied means that a safety snapshot holds the state before the restore, and that the cluster can
	// start from it.
	ConditionSafetyCopied = "SafetyCopied"
	// ConditionRolledBack means that the restore failed and the cluster has its previous data. It is absent if no
	// rollback was attempted.
	ConditionRolledBack = "RolledBack"
	// ConditionDeleted means that the previous cluster has been deleted completely.
	ConditionDeleted = "Deleted"
	// ConditionReported means that a ConfigMap lists what the restore changes.
	ConditionReported = "Reported"
	// ConditionConsumersRestarted means that the tenant API servers that use the restored etcd have been restarted.
	ConditionConsumersRestarted = "ConsumersRestarted"
	// ConditionServing means that a member of the new cluster serves the restored revision.
	ConditionServing = "Serving"
	// ConditionWhole means that all members of the new cluster are healthy voters with the same data.
	ConditionWhole = "Whole"
)

// ConditionRetention of a Plan reports its retention rules, since when they apply, and which Backups are deleted next.
// It is absent if there are no rules.
const ConditionRetention = "Retention"

// The schema of a Plan belongs to Cozystack, so these conditions hold the controller's state in their reason and
// lastTransitionTime.
const (
	// ConditionLastRun reports the outcome of the last scheduled run that the controller has handled. Its
	// lastTransitionTime is the time for which that run was scheduled. No run at or before that time is started again.
	ConditionLastRun = "LastRun"
	// ConditionNextRun means that a run is scheduled. Its lastTransitionTime is the time of that run.
	ConditionNextRun = "NextRun"
	// ConditionScheduleApplied records since when the current schedule applies, in its lastTransitionTime. The schedule
	// makes no run due before that time. The condition is absent until the Plan is edited, or its etcd is missing or
	// scaled to zero.
	ConditionScheduleApplied = "ScheduleApplied"
	// ConditionEarlierRun records the last run that was due before the current schedule applied. Its lastTransitionTime
	// is the time of that run.
	ConditionEarlierRun = "EarlierRun"
	// ConditionRetentionPolicy has the retention rules as its reason, such as "maxCount:3,maxAge:2d". They apply from
	// its lastTransitionTime.
	ConditionRetentionPolicy = "RetentionPolicy"
	// ConditionRetentionExceptions records the settings that protect Backups from the retention rules. Its reason is a
	// digest of those settings. When one of them ends, the hour of notice for the rules starts again. The condition is
	// absent if there are no such settings.
	ConditionRetentionExceptions = "RetentionExceptions"
)

// AnnotationRetentionExceptions on a Plan has a fingerprint of each setting that ConditionRetentionExceptions covers.
// Only the controller writes it, and it is not copied to other Plans.
const AnnotationRetentionExceptions = "cozy-etcd.io/retention-exceptions"

// Reasons related to retention and the deletion of Backups.
const (
	ReasonRetentionInvalid = "RetentionInvalid"
	ReasonAnnounced        = "Announced" // new rules are reported before they delete anything
	ReasonWouldRemove      = "WouldRemove"
	ReasonRemoving         = "Removing"
	ReasonNothingToRemove  = "NothingToRemove"
	ReasonRemoved          = "Removed"
	ReasonObjectLeft       = "ObjectLeft"
	ReasonStillNeeded      = "StillNeeded"
	ReasonMarkTakenBack    = "MarkTakenBack" // the deletion was cancelled
)

// Condition types of a Backup.
const (
	// ConditionStored means that the object exists and has the recorded size.
	ConditionStored = "Stored"
	// ConditionVerified means that the entire object was read and is intact.
	ConditionVerified = "Verified"
	// ConditionRestorable means that a test restore started an etcd from the snapshot and found all keys.
	ConditionRestorable = "Restorable"
)

// General reasons of every kind of job.
const (
	ReasonSucceeded        = "Succeeded"
	ReasonFailed           = "Failed"
	ReasonProgressing      = "Progressing"
	ReasonDeadlineExceeded = "DeadlineExceeded"
	ReasonDeleted          = "Deleted"
	ReasonInternalError    = "InternalError"
)

// Reasons why a job is waiting.
const (
	ReasonWaitingForLock        = "WaitingForLock"
	ReasonWaitingForSlot        = "WaitingForSlot"
	ReasonWaitingForWindow      = "WaitingForWindow"
	ReasonWaitingForBackupClass = "WaitingForBackupClass"
	ReasonWaitingForStrategy    = "WaitingForStrategy"
	ReasonWaitingForQuorum      = "WaitingForQuorum"
	ReasonWaitingForCredentials = "WaitingForCredentials"
	// ReasonWaitingForCertificate means that the server certificate is being reissued with the name that snapshot Jobs
	// connect to.
	ReasonWaitingForCertificate = "WaitingForCertificate"
	ReasonRetrying              = "Retrying"
	// ReasonQueueLimitExceeded ends a job that waited for the lock too long.
	ReasonQueueLimitExceeded = "QueueLimitExceeded"
)

// Reasons related to the administrator's configuration.
const (
	ReasonValid                    = "Valid"
	ReasonBackupClassNotFound      = "BackupClassNotFound"
	ReasonNoMatchingStrategy       = "NoMatchingStrategy"
	ReasonStrategyNotFound         = "StrategyNotFound"
	ReasonStrategyKindUnsupported  = "StrategyKindUnsupported"
	ReasonTemplateInvalid          = "TemplateInvalid"
	ReasonDestinationInvalid       = "DestinationInvalid"
	ReasonDestinationMismatch      = "DestinationMismatch"
	ReasonCredentialsSecretInvalid = "CredentialsSecretInvalid"
	ReasonServerCertificateInvalid = "ServerCertificateInvalid"
)

// Reasons related to the application and its cluster.
const (
	ReasonApplicationUnsupported = "ApplicationUnsupported"
	ReasonApplicationNotFound    = "ApplicationNotFound"
	ReasonClusterNotFound        = "ClusterNotFound"
	ReasonClusterDeleting        = "ClusterDeleting"
	ReasonClusterParked          = "ClusterParked" // the cluster is scaled to zero
	ReasonQuorumLost             = "QuorumLost"
)

// Reasons related to a snapshot and its artifact.
const (
	ReasonSnapshotPending = "SnapshotPending"
	ReasonSnapshotRunning = "SnapshotRunning"
	ReasonSnapshotFailed  = "SnapshotFailed"
	ReasonSnapshotGone    = "SnapshotGone"
	ReasonSnapshotForeign = "SnapshotForeign"
	ReasonSnapshotStored  = "SnapshotStored"
	ReasonArtifactInvalid = "ArtifactInvalid"
	ReasonBackupExists    = "BackupExists"
	// ReasonManifestMissing means that the snapshot is stored, but not all of its accompanying files could be written.
	ReasonManifestMissing = "ManifestMissing"
)

// Reasons of a RestoreJob.
const (
	ReasonJobCopied              = "JobCopied"
	ReasonBackupNotFound         = "BackupNotFound"
	ReasonBackupNotReady         = "BackupNotReady"
	ReasonBackupUnreadable       = "BackupUnreadable"
	ReasonOptionsInvalid         = "OptionsInvalid"
	ReasonWrittenSince           = "WrittenSince" // etcd was modified after the backup
	ReasonTargetUnsupported      = "TargetUnsupported"
	ReasonOperatorUnsupported    = "OperatorUnsupported"
	ReasonVersionUnsupported     = "VersionUnsupported"
	ReasonSpecUnavailable        = "SpecUnavailable"
	ReasonRecreateRefused        = "RecreateRefused"
	ReasonMemberSecretInvalid    = "MemberSecretInvalid"
	ReasonStorageClassNotFound   = "StorageClassNotFound"
	ReasonVolumesMissing         = "VolumesMissing"
	ReasonMembersNotAdmitted     = "MembersNotAdmitted"
	ReasonMemoryTooSmall         = "MemoryTooSmall"
	ReasonReleaseUnsafe          = "ReleaseUnsafe"
	ReasonCapturing              = "Capturing"
	ReasonSuspending             = "Suspending"
	ReasonDeleting               = "Deleting"
	ReasonWaitingForDeletion     = "WaitingForDeletion"
	ReasonRecreating             = "Recreating"
	ReasonWaitingForMembers      = "WaitingForMembers"
	ReasonProving                = "Proving" // the snapshot is being verified
	ReasonPreparing              = "Preparing"
	ReasonVerifying              = "Verifying"
	ReasonResuming               = "Resuming"
	ReasonBootstrapFailed        = "BootstrapFailed"
	ReasonForeignCluster         = "ForeignCluster"
	ReasonDataMismatch           = "DataMismatch"
	ReasonIncomplete             = "Incomplete"
	ReasonAborted                = "Aborted"
	ReasonUninstalling           = "Uninstalling"
	ReasonUninstallLeft          = "UninstallLeft" // Flux did not uninstall the release in time
	ReasonManualActionRequired   = "ManualActionRequired"
	ReasonRestoredRevisionServed = "RestoredRevisionServed"
)

// Reasons related to the object store.
const (
	ReasonObjectNotFound      = "ObjectNotFound"
	ReasonObjectForbidden     = "ObjectForbidden"
	ReasonObjectChanged       = "ObjectChanged"
	ReasonBucketNotFound      = "BucketNotFound"
	ReasonListBucketForbidden = "ListBucketForbidden"
	ReasonCredentialsRejected = "CredentialsRejected"
	ReasonStoreUnavailable    = "StoreUnavailable"
	ReasonStoreUntrusted      = "StoreUntrusted"
	ReasonStoreRefused        = "StoreRefused"
)

// Reasons related to verifying and staging a snapshot.
const (
	ReasonArtifactSizeMismatch     = "ArtifactSizeMismatch"
	ReasonArtifactTruncated        = "ArtifactTruncated"
	ReasonArtifactChecksumMismatch = "ArtifactChecksumMismatch"
	ReasonArtifactHashMismatch     = "ArtifactHashMismatch"
	ReasonArtifactBroken           = "ArtifactBroken"
	ReasonArtifactPacked           = "ArtifactPacked" // the object is compressed or an archive
	ReasonScratchTooSmall          = "ScratchTooSmall"
	ReasonScratchUnusable          = "ScratchUnusable"
	ReasonWorkerUnavailable        = "WorkerUnavailable"
	ReasonToolMissing              = "ToolMissing"
	ReasonPrepareFailed            = "PrepareFailed"
	ReasonPreparedObjectLeft       = "PreparedObjectLeft"
)

// Reasons why a snapshot cannot be restored into a cluster. See also ReasonVersionUnsupported.
const (
	ReasonQuotaTooSmall  = "QuotaTooSmall"
	ReasonVolumeTooSmall = "VolumeTooSmall"
	ReasonAuthMismatch   = "AuthMismatch"
	ReasonPasswordWrong  = "PasswordWrong"
	ReasonCorruptAlarm   = "CorruptAlarm"
)

// Reasons of a Plan.
const (
	ReasonScheduled       = "Scheduled"
	ReasonNotScheduled    = "NotScheduled"
	ReasonScheduleInvalid = "ScheduleInvalid"
	ReasonRunSkipped      = "RunSkipped"
	ReasonRunMissed       = "RunMissed"
)
