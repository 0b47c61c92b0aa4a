package v1alpha1

// AnnotationChangeLog on a Backup says, as JSON, which change log continues its snapshot and how far. It is a hint: restores trust only
// signatures and the head.
const AnnotationChangeLog = "cozy-etcd.io/change-log"

// ConditionChangeLog of a Plan reports the restorable windows of its etcd, their gaps and the lag. It is absent if the Plan has no change
// log.
const ConditionChangeLog = "ChangeLog"

// Reasons of ConditionChangeLog. It is True only for ReasonChangeLogCurrent.
const (
	ReasonChangeLogCurrent  = "ChangeLogCurrent"
	ReasonChangeLogInvalid  = "ChangeLogInvalid"
	ReasonChangeLogOff      = "ChangeLogOff"
	ReasonChangeLogStarting = "ChangeLogStarting"
	ReasonChangeLogLagging  = "ChangeLogLagging"
	ReasonChangeLogMismatch = "ChangeLogMismatch"
	ReasonWaitingForBase    = "WaitingForBase"
)

// ReasonChangeLogGap is the reason of the event on a Plan when a change log has ended and the next one gets its first base.
const ReasonChangeLogGap = "ChangeLogGap"

// ReasonAuditSkipped is the reason of the event on a base whose change log could not be compared with the next base.
const ReasonAuditSkipped = "AuditSkipped"
