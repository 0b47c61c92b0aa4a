package v1alpha1

// AnnotationVerificationAttempts on a Backup counts the verifications that were started and did not end. The controller
// sets it before it reads the snapshot and removes it afterwards, so it remains only if the controller was killed in
// between.
const AnnotationVerificationAttempts = "cozy-etcd.io/verification-attempts"

// AnnotationTestRestorePending on a Backup means that a requested test restore has not run yet, because no worker was
// available. The controller sets it to "true", and retries the test restore until it gets a worker.
const AnnotationTestRestorePending = "cozy-etcd.io/test-restore-pending"

// ReasonVerificationInterrupted means that the controller was killed repeatedly while it verified a Backup, and has
// stopped trying.
const ReasonVerificationInterrupted = "VerificationInterrupted"

// ConditionKeysSealed reports whether the CA and service-account keys of control planes are stored, encrypted, with the
// snapshot of a Backup, or with the future snapshots of a strategy.
const ConditionKeysSealed = "KeysSealed"

// Reasons of ConditionKeysSealed.
const (
	ReasonSealed            = "Sealed"
	ReasonNoRecipients      = "NoRecipients"
	ReasonRecipientsInvalid = "RecipientsInvalid"
	ReasonNoControlPlanes   = "NoControlPlanes"
	ReasonKeysMissing       = "KeysMissing"
	ReasonSealingFailed     = "SealingFailed"
)

// ReasonUnknownAnnotation is the reason of the event about a misspelled annotation.
const ReasonUnknownAnnotation = "UnknownAnnotation"
