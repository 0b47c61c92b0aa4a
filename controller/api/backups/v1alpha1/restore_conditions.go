package v1alpha1

// Reasons of a RestoreJob's domain conditions.
const (
	ReasonCaptured          = "Captured"
	ReasonSuspended         = "Suspended"
	ReasonSuspendedBefore   = "SuspendedBefore"
	ReasonResumed           = "Resumed"
	ReasonNoHelmRelease     = "NoHelmRelease"
	ReasonFormerClusterGone = "FormerClusterGone"
	ReasonAllMembersAgree   = "AllMembersAgree"

	ReasonDryRun                = "DryRun"
	ReasonReporting             = "Reporting"
	ReasonReported              = "Reported"
	ReasonControlPlanesLost     = "ControlPlanesLost"
	ReasonReportRefused         = "ReportRefused"
	ReasonRestartingConsumers   = "RestartingConsumers"
	ReasonConsumersRestarted    = "ConsumersRestarted"
	ReasonConsumersNotRestarted = "ConsumersNotRestarted"
	ReasonConsumersDeclined     = "ConsumersDeclined"
	ReasonDisarming             = "Disarming"
	ReasonDefragmenting         = "Defragmenting"
	ReasonFencing               = "Fencing"
	ReasonFenced                = "Fenced"
	ReasonFenceLifted           = "FenceLifted"
	ReasonFenceMissing          = "FenceMissing"
)

// ReasonPhaseOverwritten goes with an event: somebody else wrote a final phase while the restore is at work.
const ReasonPhaseOverwritten = "PhaseOverwritten"

// ReasonRunsOnce tells that somebody cleared the status of a RestoreJob that had ended.
const ReasonRunsOnce = "RunsOnce"

// ReasonAlreadyRestored refuses a RestoreJob that was made anew after it had succeeded.
const ReasonAlreadyRestored = "AlreadyRestored"

// ReasonLeftBehind is of a condition about something that the restore left as it is, and that others may have changed since.
const ReasonLeftBehind = "LeftBehind"

// Reasons about the way back from a restore.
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

// Marks on a PersistentVolume that outlives the cluster it was of.
const (
	// LabelKeptBy is the UID of the RestoreJob that keeps the volume.
	LabelKeptBy = "cozy-etcd.io/kept-by"
	// AnnotationKeptUntil is when the volume gets its former reclaim policy back, in RFC 3339.
	AnnotationKeptUntil = "cozy-etcd.io/kept-until"
	// AnnotationPriorPolicy is that reclaim policy.
	AnnotationPriorPolicy = "cozy-etcd.io/prior-reclaim-policy"
	// AnnotationKeptClaim is the UID of the claim that the volume was of.
	AnnotationKeptClaim = "cozy-etcd.io/kept-claim-uid"
)

// RestoreFinalizer keeps a RestoreJob, and the HelmRelease that it paused, until the restore has ended.
const RestoreFinalizer = "cozy-etcd.io/restore"

// UninstallFinalizer keeps a HelmRelease that a failed restore left suspended, when it is deleted later, until Flux has uninstalled it.
const UninstallFinalizer = "cozy-etcd.io/uninstall"

// Annotations of a restore.
const (
	// AnnotationRunAs on a RestoreJob is its UID, written before it changes anything. Another UID tells that the object is a copy of one that has run.
	AnnotationRunAs = "cozy-etcd.io/run-as-uid"
	// AnnotationRestoredBy on an EtcdCluster is the UID of the RestoreJob that created it.
	AnnotationRestoredBy = "cozy-etcd.io/restored-by"
	// AnnotationRestored on an EtcdCluster lists the restores that succeeded, so that a RestoreJob that is made anew does not put old data over newer ones.
	AnnotationRestored = "cozy-etcd.io/restored"
	// AnnotationSuspendedBy on a HelmRelease is the UID of the RestoreJob that suspended it. Without it the suspension is somebody else's.
	AnnotationSuspendedBy = "cozy-etcd.io/suspended-by"
	// AnnotationUninstallSince on a HelmRelease that is being deleted is when a RestoreJob let it run again, for its uninstall.
	AnnotationUninstallSince = "cozy-etcd.io/uninstall-since"
	// AnnotationLost on a report names control planes that are not in the snapshot.
	AnnotationLost = "cozy-etcd.io/lost-control-planes"
	// AnnotationConsumers on a report is how far the restart of the consumers is that it shows.
	AnnotationConsumers = "cozy-etcd.io/consumers"
)

// AnnotationAllowTLSDowngrade set to "true" on an EtcdCluster confirms that the next restore may drop its client authentication,
// client TLS or peer TLS. The recreated cluster does not have it.
const AnnotationAllowTLSDowngrade = "cozy-etcd.io/allow-tls-downgrade"

// Reasons for refusing a restore before it changes anything.
const (
	// ReasonTLSDowngrade means that the new spec.tls protects less than the current one, and that this was not confirmed.
	ReasonTLSDowngrade = "TLSDowngrade"
	// ReasonAuthorityPolicyMissing means that the API server does not check who may change spec.tls through a restore.
	ReasonAuthorityPolicyMissing = "AuthorityPolicyMissing"
	// ReasonMembersUnschedulable means that the nodes could not run all members of the recreated cluster.
	ReasonMembersUnschedulable = "MembersUnschedulable"
	// ReasonMemberPodStuck means that a member's Pod would not terminate, so the cluster could not be recreated.
	ReasonMemberPodStuck = "MemberPodStuck"
)
