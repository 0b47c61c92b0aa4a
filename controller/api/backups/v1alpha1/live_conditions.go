package v1alpha1

// Reasons of a RestoreJob that restores one control plane into the running etcd.
const (
	ReasonNotRunning           = "NotRunning"
	ReasonPrefixNotFound       = "PrefixNotFound"
	ReasonEncryptionKeyUnknown = "EncryptionKeyUnknown"
	ReasonPauseNeeded          = "PauseNeeded"
	ReasonSleeping             = "Sleeping"
	ReasonSleepRefused         = "SleepRefused"
	ReasonWriting              = "Writing"
	ReasonWriteUnfinished      = "WriteUnfinished"
	ReasonWaking               = "Waking"
)

// ReasonControllerRestarted fails a RestoreJob when the controller has repeatedly ended during the same step of it.
const ReasonControllerRestarted = "ControllerRestarted"

// ReasonReplicasConflict is the reason of the event about a field manager that sets a stopped control plane's replicas back.
const ReasonReplicasConflict = "ReplicasConflict"

// Marks on a TenantControlPlane that sleeps while its keys are restored, and on the KamajiControlPlane above it.
const (
	// AnnotationAsleepFor is the UID of the RestoreJob or EtcdOpsRequest that it sleeps for.
	AnnotationAsleepFor = "cozy-etcd.io/asleep-for"
	// AnnotationReplicasBefore is what spec.controlPlane.deployment.replicas was, or "absent".
	AnnotationReplicasBefore = "cozy-etcd.io/replicas-before"
)
