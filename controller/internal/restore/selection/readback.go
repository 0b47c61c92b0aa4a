package selection

// Describe names the object of a key for messages. The key is relative to its control plane's prefix.
func Describe(key []byte) string {
	r := refOf(key)
	return printable(r.Resource + " " + r.path())
}

// IsTerminating reports whether a stored object is being deleted. It returns false for one that is encrypted at rest.
func IsTerminating(value []byte) bool { return decode("", value).terminating() }

// IsTransient reports whether Kubernetes may remove a restored object in its normal work, so that its absence shows no fault. The object
// that an undelete names is never transient. The key is relative to its control plane's prefix, and the Filter may be nil.
func (f *Filter) IsTransient(key, value []byte) bool {
	r := refOf(key)
	named := f.Undeletes() && r == *f.undeleted
	if named || !generated(r.Resource) {
		return false
	}
	o := decode(r.Resource, value)
	expires := o.finished && o.hasTTL
	return o.controller != "" || o.terminating() || expires
}
