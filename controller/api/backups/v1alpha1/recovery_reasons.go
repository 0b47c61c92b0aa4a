package v1alpha1

// ConditionRecoveryTarget of a RestoreJob names the time and revision that recoveryTime or recoveryRevision resolved
// to. It is absent without these options.
const ConditionRecoveryTarget = "RecoveryTarget"

// Reasons of ConditionRecoveryTarget.
const (
	ReasonTargetResolved   = "TargetResolved"   // the restored state is the requested one
	ReasonTargetRounded    = "TargetRounded"    // the time is uncertain, so the earlier revision is restored
	ReasonLogEndUnverified = "LogEndUnverified" // segments may be missing from the end of the change log
)

// Reasons of a restore from a change log.
const (
	ReasonWaitingForChangeLog       = "WaitingForChangeLog"       // the writer has not stored the target yet
	ReasonReadingChangeLog          = "ReadingChangeLog"          // the state to restore is being found
	ReasonRecoveryTargetUnreachable = "RecoveryTargetUnreachable" // the target is outside the Backup's window
	ReasonChangeLogDamaged          = "ChangeLogDamaged"          // a segment is changed, missing or foreign, or the log failed its audit
	ReasonChangeLogNotFound         = "ChangeLogNotFound"         // the snapshot is not the base of any change log
	ReasonChangeLogUntrusted        = "ChangeLogUntrusted"        // the log is signed with an unknown key
)
