package v1alpha1

// Reasons of a RestoreJob that come from comparing its snapshot with the control planes that exist now.
const (
	// ReasonControlPlaneNotNamed means that a control plane was recreated or deleted since the backup, and the options
	// do not name it.
	ReasonControlPlaneNotNamed = "ControlPlaneNotNamed"
	// ReasonControlPlaneMoved means that a control plane is moving, or has moved, to another DataStore.
	ReasonControlPlaneMoved = "ControlPlaneMoved"
	// ReasonBackupHalfRestored means that the Backup holds a half-restored state of a control plane.
	ReasonBackupHalfRestored = "BackupHalfRestored"
	// ReasonPrefixNotMovable means that the keys below spec.options.fromPrefix must not be written below another
	// prefix.
	ReasonPrefixNotMovable = "PrefixNotMovable"
	// ReasonReportHasWarnings is a reason of ConditionReported.
	ReasonReportHasWarnings = "ReportHasWarnings"
)
