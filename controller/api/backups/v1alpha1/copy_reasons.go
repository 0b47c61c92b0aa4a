package v1alpha1

// Reasons for reading and deleting the copies in a mirror.
const (
	ReasonCopyDamaged       = "CopyDamaged"       // an object of the copy was changed, truncated or swapped
	ReasonCopyLocked        = "CopyLocked"        // Object Lock still protects the copy
	ReasonMirrorKeyRequired = "MirrorKeyRequired" // no available private key decrypts the copy
)

// ConditionFromMirror of a RestoreJob means that the snapshot was read from a mirror. It is absent if the primary
// object was used.
const ConditionFromMirror = "FromMirror"

// ReasonPrimaryUnusable is the reason of ConditionFromMirror: the primary object is missing, corrupt or unreadable.
const ReasonPrimaryUnusable = "PrimaryUnusable"
