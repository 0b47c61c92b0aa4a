package v1alpha1

// Reasons of a RestoreJob that restores one control plane into the running etcd.
const (
	ReasonNotRunning           = "NotRunning"
	ReasonPrefixNotFound       = "PrefixNotFound"
	ReasonEncryptionKeyUnknown = "EncryptionKeyUnknown"
	ReasonPauseNeeded          = "PauseNeeded"
	ReasonSleeping             = "Sleeping"     // control planes are being scaled to zero
	ReasonSleepRefused         = "SleepRefused" // a control plane cannot be scaled to zero
	ReasonWriting              = "Writing"
	ReasonWriteUnfinished      = "WriteUnfinished"
	ReasonWaking               = "Waking" // control planes are being scaled back up
)

// ConditionUnchanged means that a live restore has failed before it stopped a control plane or wrote a key, and has kept
// no safety snapshot. Nothing needs the job then. It is absent in any other case, and if the job never started.
const ConditionUnchanged = "Unchanged"

// ConditionObjectsPresent is set on a RestoreJob that has written objects while the API servers kept running. It says
// whether those objects were still intact a few seconds later. It is absent after any other restore.
const ConditionObjectsPresent = "ObjectsPresent"

// Reasons of ConditionObjectsPresent.
const (
	ReasonObjectsPresent = "ObjectsPresent"
	ReasonDeletedAgain   = "DeletedAgain" // some were deleted again, or are being deleted
	ReasonNotReadBack    = "NotReadBack"  // some could not be read
)

// ReasonReadingBack means that all keys are written, and that the restore is about to read them again.
const ReasonReadingBack = "ReadingBack"

// ReasonControlPlaneNotReady fails a RestoreJob that has restored the data, if an API server that it restarted does not
// become ready.
const ReasonControlPlaneNotReady = "ControlPlaneNotReady"

// ReasonTargetLost fails a RestoreJob that has restored the data, if their etcd or their control plane was deleted,
// recreated or moved before the job ended.
const ReasonTargetLost = "TargetLost"

// ReasonNetworkMismatch refuses data that were written with other network settings than their control plane has now.
const ReasonNetworkMismatch = "NetworkMismatch"

// ReasonControllerRestarted fails a RestoreJob if the controller has restarted repeatedly during the same step.
const ReasonControllerRestarted = "ControllerRestarted"

// ReasonReplicasConflict is the reason of an event. The event reports that another field manager has scaled up a
// control plane that the controller had scaled to zero.
const ReasonReplicasConflict = "ReplicasConflict"

// Annotations of a TenantControlPlane that is scaled to zero while its keys are restored, and of its
// KamajiControlPlane.
const (
	// AnnotationAsleepFor is the UID of the RestoreJob or EtcdOpsRequest that scaled the control plane to zero.
	AnnotationAsleepFor = "cozy-etcd.io/asleep-for"
	// AnnotationReplicasBefore is the previous value of spec.controlPlane.deployment.replicas, or "absent".
	AnnotationReplicasBefore = "cozy-etcd.io/replicas-before"
)

// Reasons for which a restore of a part of a control plane is refused.
const (
	ReasonSelectionNotFound        = "SelectionNotFound"
	ReasonSelectionUnchecked       = "SelectionUnchecked" // objects that the checks need cannot be read
	ReasonNotDeleted               = "NotDeleted"         // the object to undelete exists
	ReasonNamespaceTerminating     = "NamespaceTerminating"
	ReasonStoredVersionMissing     = "StoredVersionMissing"
	ReasonVolumeAtRisk             = "VolumeAtRisk"
	ReasonControlPlaneHalfRestored = "ControlPlaneHalfRestored"
)

// ReasonUndeleteUnfinished means that an undelete has written only some of its objects. The control plane keeps
// running.
const ReasonUndeleteUnfinished = "UndeleteUnfinished"
