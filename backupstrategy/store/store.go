// Package store defines the interface of an object store. Adapters are in subpackages, and must pass the contract tests
// in storetest.
package store

import (
	"context"
	"errors"
	"io"
	"time"
)

// Info is an object's metadata.
type Info struct {
	// Size is the object's size in bytes.
	Size     int64
	ETag     string
	Modified time.Time
	// Metadata is the user metadata, with keys in lower case.
	Metadata map[string]string
	// Version is the version ID. It is empty if the bucket keeps no versions.
	Version string
	// LockedUntil is the end of the object's retention. It is zero if the object is not locked, or if the credentials
	// may not read the retention.
	LockedUntil time.Time
}

// Range selects the start offset and the version of an object. The zero value reads any version from the start.
type Range struct {
	// Offset is the first byte to read. Unless it is 0, it must be below the object's size.
	Offset int64
	// End, unless it is 0, lets the stream end before this byte. It only saves traffic, so a Reader may ignore it.
	End int64
	// ETag makes the read fail with ErrChanged if the object's ETag differs. An empty or weak ETag matches any object.
	ETag string
	// Version is the version ID to read. Empty means the current version.
	Version string
}

// Reader reads one bucket.
type Reader interface {
	// Head returns an object's metadata.
	Head(ctx context.Context, key string) (Info, error)
	// Get streams an object from an offset to its end. The caller must close the stream. If the stream ends early, Read
	// returns an error other than io.EOF.
	Get(ctx context.Context, key string, r Range) (io.ReadCloser, error)
}

// Store reads and writes one bucket. Its errors have a class and a reason from package fault, and wrap one of this
// package's sentinels. They name the bucket, key and endpoint, and contain no credentials.
type Store interface {
	Reader
	// Put writes an object atomically, in bounded memory. It replaces an existing object.
	Put(ctx context.Context, key string, content Content) error
	// Delete deletes an object. A missing object is not an error.
	Delete(ctx context.Context, key string) error
}

// Content is the data of an object to write. Parts of it may be read repeatedly and concurrently.
type Content struct {
	Body io.ReaderAt
	Size int64
	// Metadata shows whether a write has taken effect if its response is lost. So two different contents with the same
	// key and size must have different metadata. It may also be empty.
	Metadata map[string]string
}

// Purger is implemented by stores whose bucket may be versioned. In such a bucket, Delete only hides the latest
// version.
type Purger interface {
	// Purge deletes all versions of an object, if the object exists. It returns a HiddenError if the store refuses to
	// name or to delete a version.
	Purge(ctx context.Context, key string) error
}

// VersionChecker lets a caller that deletes many objects find out once whether Delete is enough. That saves requests,
// because Purge takes several for each object.
type VersionChecker interface {
	// KeepsVersions reports whether versioning was enabled or suspended when an existing object was written.
	KeepsVersions(ctx context.Context, key string) (bool, error)
}

// Purge permanently deletes an object. A Store that is not a Purger is assumed to keep no versions.
func Purge(ctx context.Context, s Store, key string) error {
	if purger, ok := s.(Purger); ok {
		return purger.Purge(ctx, key)
	}
	return s.Delete(ctx, key)
}

// PurgeAll purges objects in order. It continues after an object that can only be hidden, and returns all HiddenErrors
// at the end. It stops at any other error.
func PurgeAll(ctx context.Context, s Store, keys ...string) (hidden error) {
	for _, key := range keys {
		err := Purge(ctx, s, key)
		if errors.As(err, new(*HiddenError)) {
			hidden = errors.Join(hidden, err)
			continue
		}
		if err != nil {
			return err
		}
	}
	return hidden
}

// HiddenError reports that an object was hidden instead of deleted. Readers no longer see it, but a lock or a missing
// permission has kept one of its versions in the bucket.
type HiddenError struct{ Err error }

// Error implements error.
func (h *HiddenError) Error() string { return h.Err.Error() }

// Unwrap returns the cause.
func (h *HiddenError) Unwrap() error { return h.Err }
