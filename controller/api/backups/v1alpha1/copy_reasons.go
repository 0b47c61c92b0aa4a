package v1alpha1

// Reasons for reading and deleting the copies in a mirror.
const (
	ReasonCopyDamaged       = "CopyDamaged"       // an object of the copy was changed, truncated or swapped
	ReasonCopyLocked        = "CopyLocked"        // Object Lock still protects the copy
	ReasonMirrorKeyRequired = "MirrorKeyRequired" // no available private key decrypts the copy
)
