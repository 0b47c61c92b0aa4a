package selection

// After a restore beside running API servers, package keysync reads the written objects again. It uses these functions.

// Describe names the object of a key for messages. The key is relative to its control plane's prefix.
func Describe(key []byte) string {
	return printable(refOf(key).String())
}

// IsTerminating reports whether a stored object is being deleted. It returns false if the object is encrypted at rest.
func IsTerminating(value []byte) bool {
	return decodeMetadata(value).terminating()
}

// IsTransient reports whether Kubernetes may remove a restored object in its normal work. It is no fault if such an
// object is missing afterwards. The object that an undelete names is never transient.
//
// The key is relative to its control plane's prefix, and the Filter may be nil.
func (f *Filter) IsTransient(key, value []byte) bool {
	r := refOf(key)
	if f.isUndeleted(r) || !isGenerated(r.Resource) {
		return false
	}

	o := decode(r.Resource, value)
	hasController := o.controllerUID != ""
	isExpiringJob := o.finished && o.hasTTL
	return hasController || o.terminating() || isExpiringJob
}
