package store

import (
	"context"
	"io"
	"iter"
	"time"
)

// LockMode is a retention mode of S3 Object Lock.
type LockMode string

// The retention modes.
const (
	// LockCompliance lets no user delete the version before its time.
	LockCompliance LockMode = "COMPLIANCE"
	// LockGovernance exempts users with s3:BypassGovernanceRetention.
	LockGovernance LockMode = "GOVERNANCE"
)

// Lock protects a version of an object from deletion. The zero value is no lock.
type Lock struct {
	// Mode defaults to LockCompliance.
	Mode  LockMode
	Until time.Time
}

// Upload is an object of unknown size to write.
type Upload struct {
	Body io.Reader
	// Metadata must distinguish this upload from all other uploads of the key. If a response is lost, the metadata
	// shows whether the request has taken effect.
	Metadata map[string]string
	Lock     Lock
}

// Uploader writes streams.
type Uploader interface {
	// Upload writes an object atomically, in bounded memory, and returns what the store then reports about the object.
	// If reading the body fails, nothing is stored. A store may ignore the lock, so check Info.LockedUntil.
	Upload(ctx context.Context, key string, u Upload) (Info, error)
}

// Locker is implemented by stores that can lock a version after its upload.
type Locker interface {
	// LockVersion sets or extends the lock of a version. A store may ignore the lock, so check Info.LockedUntil.
	LockVersion(ctx context.Context, key, version string, lock Lock) error
	// DeleteVersion permanently deletes a version. A missing version is not an error.
	DeleteVersion(ctx context.Context, key, version string) error
}

// Versions reads the versions of objects. In a bucket without versioning, each object has one version with an empty ID.
type Versions interface {
	// HeadVersion is Head for a version. An empty ID means the current version.
	HeadVersion(ctx context.Context, key, version string) (Info, error)
	// ListVersions yields all versions under a prefix, including the versions behind a delete marker. Keys are ordered
	// as by Lister.List, and the versions of a key follow each other, newest first. It stops after an error.
	ListVersions(ctx context.Context, prefix string) iter.Seq2[Listed, error]
}
