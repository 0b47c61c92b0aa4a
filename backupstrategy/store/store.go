// Package store defines the object store interface. Adapters are in subpackages, and must pass the contract tests in storetest.
package store

import (
	"context"
	"errors"
	"io"
	"time"
)

// Info is an object's metadata.
type Info struct {
	Size     int64 // bytes
	ETag     string
	Modified time.Time
	Metadata map[string]string // user metadata; keys in lower case
	// Version is the version ID. It is empty if the bucket keeps no versions.
	Version string
	// LockedUntil is the end of the object's retention. It is zero if there is none, or if the credentials may not read it.
	LockedUntil time.Time
}

// Range selects the start offset and the version of an object. The zero value reads any version from the start.
type Range struct {
	Offset int64  // first byte; must be below the object's size unless it is 0
	ETag   string // fail with ErrChanged if the object's ETag differs; an empty or weak ETag matches any
	// Version is the version ID to read. Empty means the current version.
	Version string
}

// Reader reads one bucket.
type Reader interface {
	// Head returns an object's metadata.
	Head(ctx context.Context, key string) (Info, error)
	// Get streams from an offset to the end. The caller must close the stream. If it ends early, Read returns an error other than io.EOF.
	Get(ctx context.Context, key string, r Range) (io.ReadCloser, error)
}

// Store reads and writes one bucket. Its errors have a class and a reason from package fault and wrap one of this package's sentinels. They
// name the bucket, key and endpoint, and contain no credentials.
type Store interface {
	Reader
	// Put writes an object atomically, in bounded memory. It replaces an existing object.
	Put(ctx context.Context, key string, content Content) error
	// Delete deletes an object. A missing object is not an error.
	Delete(ctx context.Context, key string) error
}

// Content is the data of an object to write. Parts of it may be read repeatedly and concurrently.
type Content struct {
	Body     io.ReaderAt
	Size     int64
	Metadata map[string]string // must distinguish the content from other content of the same key and size, or be empty
}

// Purger is implemented by stores whose bucket may be versioned, where Delete only hides the latest version.
type Purger interface {
	// Purge deletes all versions of an object, if it exists. It returns a HiddenError if the store refuses to delete a version.
	Purge(ctx context.Context, key string) error
}

// VersionChecker lets a caller that deletes many objects find out once whether Delete is enough. Purge takes several requests for each.
type VersionChecker interface {
	// KeepsVersions reports whether versioning was enabled or suspended when an existing object was written.
	KeepsVersions(ctx context.Context, key string) (bool, error)
}

// Purge permanently deletes an object. A Store that is not a Purger is assumed to keep no versions.
func Purge(ctx context.Context, s Store, key string) error {
	if p, ok := s.(Purger); ok {
		return p.Purge(ctx, key)
	}
	return s.Delete(ctx, key)
}

// PurgeAll purges objects in order. It continues after one that can only be hidden, and then returns the HiddenErrors.
func PurgeAll(ctx context.Context, s Store, keys ...string) (hidden error) {
	for _, key := range keys {
		if err := Purge(ctx, s, key); errors.As(err, new(*HiddenError)) {
			hidden = errors.Join(hidden, err)
		} else if err != nil {
			return err
		}
	}
	return hidden
}

// HiddenError reports that an object is hidden from readers, but a lock or a missing permission prevents deleting one of its versions.
type HiddenError struct{ Err error }

// Error implements error.
func (h *HiddenError) Error() string { return h.Err.Error() }

// Unwrap returns the cause.
func (h *HiddenError) Unwrap() error { return h.Err }
