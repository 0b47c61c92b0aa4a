package changelog

import "context"

// Log is the change log that follows one base, with everything that is needed to read and verify it.
type Log struct {
	Archive Archive
	// Keys verify the signatures.
	Keys Keys
	// Namespace is the namespace in which the log was written. It must not come from a field that a tenant can write.
	Namespace string
	// Base is the verified record of the snapshot that the log follows.
	Base Base
	// Head is the end of the log as its writer has recorded it, or nil. Without the head, a reader cannot tell whether
	// the last segments are missing.
	Head *Head
	// Excerpt, if not nil, limits Read to some keys, and saves it from downloading a segment twice.
	Excerpt *Excerpt
}

// Open returns the log that follows the snapshot with a checksum. The error is ErrNoLog if the snapshot is not a base.
//
// The head is not stored in the archive. A caller that has the head of Base.LogID sets Head afterwards.
func Open(ctx context.Context, a Archive, keys Keys, namespace, checksum string) (Log, error) {
	base, err := FindBase(ctx, a, keys, namespace, checksum)
	if err != nil {
		return Log{}, err
	}
	return Log{Archive: a, Keys: keys, Namespace: namespace, Base: base}, nil
}

// Read calls onRevision for the revisions between the base and a target. See the function Read for details.
func (l Log) Read(ctx context.Context, target Target, onRevision func(Revision) error) (Point, error) {
	r := newReader(l.Archive, l.Keys, l.Base, l.Head, target, onRevision)
	r.excerpt = l.Excerpt
	return r.read(ctx, l.Namespace)
}

// End returns the revision and the time at which the log ends. See the function End for details.
func (l Log) End(ctx context.Context) (Point, error) {
	return End(ctx, l.Archive, l.Keys, l.Namespace, l.Base, l.Head)
}
