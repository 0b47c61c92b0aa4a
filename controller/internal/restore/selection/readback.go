package selection

// Describe names the object of a key for messages. The key is relative to its control plane's prefix.
func Describe(key []byte) string {
	r := refOf(key)
	return printable(r.Resource + " " + r.path())
}

// IsTerminating reports whether a stored object is being deleted. It returns false for one that is encrypted at rest.
func IsTerminating(value []byte) bool { return decode("", value).terminating() }
