package v1alpha1

// LabelMirror on a Backup is the state of its copy. If several mirrors select the Backup, their states may differ. The
// label then has the state that comes first in the list below. It is absent if no BackupMirror selects the Backup.
const LabelMirror = "cozy-etcd.io/mirror"

// States of a Backup's copy.
const (
	// StateDamaged means that the copy failed a check, and is to be written again.
	StateDamaged = "Damaged"
	// StateLimited means that the copy waits because the namespace has reached the daily limit.
	StateLimited = "Limited"
	// StatePending means that the copy has not been written yet.
	StatePending = "Pending"
	// StateCopied means that the mirror holds the copy.
	StateCopied = "Copied"
	// StateExpired means that the Backup is older than the mirror's retention allows.
	StateExpired = "Expired"
)

// AnnotationCopies on a Backup holds, as JSON, the state and the object versions of its copy in each mirror.
const AnnotationCopies = "cozy-etcd.io/copies"

// ConditionMirrored of a Backup is True if the mirrors that select it hold a copy.
const ConditionMirrored = "Mirrored"

// Reasons of ConditionMirrored.
const (
	ReasonCopied            = "Copied"
	ReasonCopyPending       = "CopyPending"
	ReasonDailyLimitReached = "DailyLimitReached"
	ReasonCopyExpired       = "CopyExpired"
)

// Conditions of a BackupMirror, besides Ready.
const (
	// ConditionChecked is True if all copies had the recorded size and hash at the last check.
	ConditionChecked = "Checked"
	// ConditionTestRestored is True if an etcd started from the newest copy of each application at the last check.
	ConditionTestRestored = "TestRestored"
	// ConditionPruned is False if expired copies cannot be deleted. It is absent without a retention.
	ConditionPruned = "Pruned"
	// ConditionRetentionPolicy records when spec.retention takes effect. Its reason is a digest of spec.retention, the
	// destination and the spared copies. No copy is deleted before its lastTransitionTime. The condition is absent
	// without spec.retention.
	ConditionRetentionPolicy = "RetentionPolicy"
)

// Reasons of a BackupMirror's conditions.
const (
	ReasonCopyUnreadable    = "CopyUnreadable"
	ReasonMirrorAvailable   = "MirrorAvailable"
	ReasonMirrorInvalid     = "MirrorInvalid"
	ReasonMirrorNotFound    = "MirrorNotFound"
	ReasonNoIdentity        = "NoIdentity"
	ReasonTestRestoreFailed = "TestRestoreFailed"
)
