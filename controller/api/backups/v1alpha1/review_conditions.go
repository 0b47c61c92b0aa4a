package v1alpha1

// Reasons of a RestoreJob that come from comparing its snapshot with the control planes that exist now.
const (
	// ReasonControlPlaneNotNamed means that a control plane was recreated or deleted since the backup, and the options
	// do not name it.
	ReasonControlPlaneNotNamed = "ControlPlaneNotNamed"
	// ReasonControlPlaneAtRisk means that a Replace would empty a control plane, because the snapshot has none of its
	// keys, and the options do not allow that.
	ReasonControlPlaneAtRisk = "ControlPlaneAtRisk"
	// ReasonNodeAtRisk means that a Replace would remove a Node whose machine Cluster API would then delete, and the
	// options do not allow that.
	ReasonNodeAtRisk = "NodeAtRisk"
	// ReasonVersionCannotIsolate means that the snapshot has authentication and several control planes, but the new
	// members would run a version of etcd that cannot keep them apart.
	ReasonVersionCannotIsolate = "VersionCannotIsolate"
	// ReasonControlPlaneMoved means that a control plane, or one of its resources, is moving or has moved to another DataStore.
	ReasonControlPlaneMoved = "ControlPlaneMoved"
	// ReasonBackupHalfRestored means that the Backup holds a half-restored state of a control plane.
	ReasonBackupHalfRestored = "BackupHalfRestored"
	// ReasonPrefixNotMovable means that the keys below spec.options.fromPrefix must not be written below another
	// prefix.
	ReasonPrefixNotMovable = "PrefixNotMovable"
	// ReasonReportHasWarnings is a reason of ConditionReported.
	ReasonReportHasWarnings = "ReportHasWarnings"
)

// AnnotationDeletedControlPlanes on an EtcdCluster lists the last control planes whose deletion the controller has seen.
const AnnotationDeletedControlPlanes = "cozy-etcd.io/deleted-control-planes"

// AnnotationRecovery marks a RestoreJob that the command recover has created. Of its value, the controller reads
// only whether the job is a rehearsal's.
const AnnotationRecovery = "cozy-etcd.io/recovery"
