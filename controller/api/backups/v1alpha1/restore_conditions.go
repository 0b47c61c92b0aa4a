package v1alpha1

// Reasons of the conditions that are specific to a RestoreJob. "Consumers" are the tenant API servers that use the
// etcd.
const (
	ReasonCaptured          = "Captured"
	ReasonSuspended         = "Suspended"
	ReasonSuspendedBefore   = "SuspendedBefore"
	ReasonResumed           = "Resumed"
	ReasonNoHelmRelease     = "NoHelmRelease"
	ReasonFormerClusterGone = "FormerClusterGone" // the previous cluster has been deleted
	ReasonAllMembersAgree   = "AllMembersAgree"

	ReasonDryRun                = "DryRun"
	ReasonReporting             = "Reporting"
	ReasonReported              = "Reported"
	ReasonControlPlanesLost     = "ControlPlanesLost"
	ReasonReportRefused         = "ReportRefused"
	ReasonRestartingConsumers   = "RestartingConsumers"
	ReasonConsumersRestarted    = "ConsumersRestarted"
	ReasonConsumersNotRestarted = "ConsumersNotRestarted"
	ReasonConsumersDeclined     = "ConsumersDeclined" // the option restartConsumers is false
	ReasonDisarming             = "Disarming"
	ReasonDefragmenting         = "Defragmenting"
	ReasonFencing               = "Fencing"
	ReasonFenced                = "Fenced"
	ReasonFenceLifted           = "FenceLifted"
	ReasonFenceMissing          = "FenceMissing"
)

// ConditionPhaseOverwritten means that another client wrote a final phase, and that the restore continues. It is
// removed at the end.
const ConditionPhaseOverwritten = "PhaseOverwritten"

// ReasonPhaseOverwritten is the reason of ConditionPhaseOverwritten, and of the event that goes with it.
const ReasonPhaseOverwritten = "PhaseOverwritten"

// ReasonRunsOnce means that a client has cleared the status of a completed RestoreJob. The job does not run again.
const ReasonRunsOnce = "RunsOnce"

// ReasonAlreadyRestored refuses a RestoreJob that was recreated after it had succeeded.
const ReasonAlreadyRestored = "AlreadyRestored"

// ReasonLeftBehind means that the restore ended without undoing a change, such as a suspension. The current state is
// unknown.
const ReasonLeftBehind = "LeftBehind"

// Reasons related to the safety snapshot and rollback.
const (
	ReasonSafetySnapshotOff     = "SafetySnapshotOff"
	ReasonSafetySnapshotSkipped = "SafetySnapshotSkipped"
	ReasonSafetySnapshotStored  = "SafetySnapshotStored"
	ReasonSafetySnapshotFailed  = "SafetySnapshotFailed"
	ReasonRollingBack           = "RollingBack"
	ReasonRolledBack            = "RolledBack"
	ReasonRollbackFailed        = "RollbackFailed"
	ReasonVolumesNotKept        = "VolumesNotKept"
)

// Label and annotations of a PersistentVolume that is retained after its cluster or its claim was deleted.
const (
	// LabelKeptBy is the UID of the RestoreJob that retains the volume, or of the EtcdCluster whose claim was deleted.
	LabelKeptBy = "cozy-etcd.io/kept-by"
	// AnnotationKeptUntil is the time, in RFC 3339, at which the previous reclaim policy is restored.
	AnnotationKeptUntil = "cozy-etcd.io/kept-until"
	// AnnotationKeptForRestore suspends that expiry until a restore has succeeded, or a user has changed the time.
	AnnotationKeptForRestore = "cozy-etcd.io/kept-for-restore"
	// AnnotationKeptForCluster retains the volume of a deleted claim until its cluster is repaired, or an expiry is set.
	AnnotationKeptForCluster = "cozy-etcd.io/kept-for-cluster"
	// AnnotationPriorPolicy is the previous reclaim policy.
	AnnotationPriorPolicy = "cozy-etcd.io/prior-reclaim-policy"
	// AnnotationKeptClaim is the UID of the claim to which the volume was bound.
	AnnotationKeptClaim = "cozy-etcd.io/kept-claim-uid"
)

// RestoreFinalizer blocks the deletion of a RestoreJob, and of the HelmRelease that it suspended, until the restore has
// ended.
const RestoreFinalizer = "cozy-etcd.io/restore"

// RestoreFieldManager is the field manager of everything that a restore writes.
const RestoreFieldManager = "cozy-etcd-restore"

// ResultFinalizer blocks the deletion of a Kubernetes application's RestoreJob, and of the etcd's RestoreJob that does
// its work, until the application has the result of the restore.
const ResultFinalizer = "cozy-etcd.io/restore-result"

// UninstallFinalizer blocks the deletion of a HelmRelease that a failed restore left suspended, until Flux has
// uninstalled it.
const UninstallFinalizer = "cozy-etcd.io/uninstall"

// Annotations of a restore.
const (
	// AnnotationRunAs on a RestoreJob holds the job's own UID. It is set before the job changes anything. If the value
	// differs from the job's UID, the job is a copy of one that has already run.
	AnnotationRunAs = "cozy-etcd.io/run-as-uid"
	// AnnotationRestoredBy on an EtcdCluster is the UID of the RestoreJob that created it.
	AnnotationRestoredBy = "cozy-etcd.io/restored-by"
	// AnnotationRestored on an EtcdCluster lists the successful restores, so that a recreated RestoreJob does not
	// overwrite newer data.
	AnnotationRestored = "cozy-etcd.io/restored"
	// AnnotationSuspendedBy on a HelmRelease is the UID of the RestoreJob that suspended it. A restore lifts no other
	// suspension.
	AnnotationSuspendedBy = "cozy-etcd.io/suspended-by"
	// AnnotationUninstallSince on a HelmRelease that is being deleted is the time at which a RestoreJob resumed it for
	// the uninstall.
	AnnotationUninstallSince = "cozy-etcd.io/uninstall-since"
	// AnnotationLost on a report names control planes that are not in the snapshot.
	AnnotationLost = "cozy-etcd.io/lost-control-planes"
	// AnnotationConsumers on a restore's report records how far the restart of the tenant API servers had come when the
	// report was written.
	AnnotationConsumers = "cozy-etcd.io/consumers"
)

// AnnotationAllowTLSDowngrade set to "true" on an EtcdCluster confirms that the next restore may drop its client
// authentication, client TLS or peer TLS. The recreated cluster does not have it.
const AnnotationAllowTLSDowngrade = "cozy-etcd.io/allow-tls-downgrade"

// AnnotationSkipDownloadCheck set to "true" on an EtcdCluster turns off the download check, for its RestoreJobs and its
// EtcdOpsRequests. That check tests in a Pod that a new member can download its snapshot.
const AnnotationSkipDownloadCheck = "cozy-etcd.io/skip-download-check"

// LabelDownloadCheck on the Pod of a download check is the UID of its RestoreJob or EtcdOpsRequest.
const LabelDownloadCheck = "cozy-etcd.io/download-check"

// Reasons of the download check.
const (
	// ReasonCheckingDownload means that the restore waits for the Pod of the check.
	ReasonCheckingDownload = "CheckingDownload"
	// ReasonDownloadFailed means that a Pod in the etcd's namespace could not download from the store.
	ReasonDownloadFailed = "DownloadFailed"
	// ReasonDownloadNotChecked means that the check has not shown that a new member can download its snapshot.
	ReasonDownloadNotChecked = "DownloadNotChecked"
)

// Reasons for refusing a restore before it changes anything.
const (
	// ReasonTLSDowngrade means that the new spec.tls protects less than the current one, and that this was not
	// confirmed.
	ReasonTLSDowngrade = "TLSDowngrade"
	// ReasonAuthorityPolicyMissing means that the admission policy that checks who may change spec.tls through a
	// restore is not active.
	ReasonAuthorityPolicyMissing = "AuthorityPolicyMissing"
	// ReasonMembersUnschedulable means that the nodes could not run all members of the recreated cluster.
	ReasonMembersUnschedulable = "MembersUnschedulable"
	// ReasonMemberPodStuck means that a member's Pod would not terminate, so the cluster could not be recreated.
	ReasonMemberPodStuck = "MemberPodStuck"
)

// ReasonDryRunSkipped is the reason of an event. The event warns that a write was not tried beforehand, because the
// controller lacks the RBAC permission for its dry run.
const ReasonDryRunSkipped = "DryRunSkipped"
