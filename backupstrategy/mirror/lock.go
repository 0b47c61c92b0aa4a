package mirror

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// metadataLockFailed marks an empty object that replaces a snapshot. Write stores such a marker when it cannot lock the
// snapshot.
const metadataLockFailed = "cozy-etcd-lock-failed"

// minPartBytes is the smallest part that S3 allows. A smaller object is always written with a single request.
const minPartBytes = 5 << 20

// lockFailedError reports that a version was stored without its lock, and that locking it afterwards failed too.
type lockFailedError struct {
	version string
	cause   error
}

// Error implements error.
func (e *lockFailedError) Error() string { return e.cause.Error() }

// Unwrap returns the cause.
func (e *lockFailedError) Unwrap() error { return e.cause }

// hasLock reports whether an object is locked at least as long as wanted. That is always true if no lock is wanted. The
// comparison drops fractions of a second, because locks are sent in whole seconds.
func hasLock(info store.Info, wanted store.Lock) bool {
	return !info.LockedUntil.Before(wanted.Until.Truncate(time.Second))
}

func lockNotConfirmed(key string) error {
	return store.Failed("PUT "+key, store.ErrRefused, "it does not confirm the lock: "+
		"enable Object Lock on the bucket and grant s3:GetObjectRetention, or remove the mirror's lock period")
}

// ensureLock locks the current version of an object, unless that version already has the lock. This is needed because
// Ceph RGW 18 and older ignore the lock of a multipart upload.
func (b Bucket) ensureLock(ctx context.Context, key string, info store.Info, lock store.Lock) error {
	if hasLock(info, lock) {
		return nil
	}
	locker, ok := b.Store.(store.Locker)
	if !ok || info.Version == "" {
		return lockNotConfirmed(key)
	}

	if err := locker.LockVersion(ctx, key, info.Version, lock); err != nil {
		cause := fmt.Errorf("the store does not confirm the lock of the upload, "+
			"and Object Lock cannot be set afterwards: %w", err)
		return &lockFailedError{version: info.Version, cause: cause}
	}

	// The lock is confirmed on the current version, because reading by version ID needs another permission.
	current, err := b.Store.Head(ctx, key)
	if err != nil {
		return err
	}
	if current.Version != info.Version {
		return store.Failed("HEAD "+key, store.ErrUnavailable,
			"another version was written before the lock was confirmed")
	}
	if !hasLock(current, lock) {
		return &lockFailedError{version: info.Version, cause: lockNotConfirmed(key)}
	}
	return nil
}

// LockSegment locks a listed segment that WriteSegment has left without any lock. A large segment may get its lock only
// after its upload, and that step can fail or be interrupted. A segment counts as copied only after this call. For a
// small segment, or a lock that has ended, it sends no request.
func (b Bucket) LockSegment(ctx context.Context, segment SegmentEntry, lock store.Lock, now time.Time) error {
	if segment.SizeBytes < minPartBytes || !lock.Until.After(now) {
		return nil
	}
	info, err := b.Store.Head(ctx, segment.Key)
	if err != nil {
		return err
	}

	wasLocked := !info.LockedUntil.IsZero()
	predatesObjectLock := info.Version == ""
	if wasLocked || predatesObjectLock {
		return nil
	}
	return b.ensureLock(ctx, segment.Key, info, lock)
}

// discardUnlocked replaces a snapshot with an empty marker after its lock has failed. On the next attempt, probeLock
// tries the lock on that marker. Errors are ignored, because the credentials may lack the permission to delete.
// Retention removes what remains.
func (b Bucket) discardUnlocked(ctx context.Context, key, version string) {
	metadata := map[string]string{metadataAttempt: rand.Text(), metadataLockFailed: "true"}
	_, _ = b.Store.Upload(ctx, key, store.Upload{Body: strings.NewReader(""), Metadata: metadata})

	if locker, ok := b.Store.(store.Locker); ok {
		_ = locker.DeleteVersion(ctx, key, version)
	}
}

// probeLock tries the lock on an empty object if an earlier attempt to write the copy could not confirm its lock. A
// store may apply a lock without confirming it. Without this probe, each retry would then leave behind a whole snapshot
// that is locked and cannot be deleted.
func (b Bucket) probeLock(ctx context.Context, request Request) error {
	if request.Lock.Until.IsZero() {
		return nil
	}

	key := b.DataKey(request.Name)
	earlier, err := b.Store.Head(ctx, key)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}

	isEmptyMarker := earlier.Metadata[metadataLockFailed] != ""
	if isEmptyMarker {
		return b.ensureLock(ctx, key, earlier, request.Lock)
	}
	lockWasConfirmed := !earlier.LockedUntil.IsZero()
	if lockWasConfirmed {
		return nil
	}

	emptyBodyDigest := newDigest()
	_, err = b.uploadAndConfirm(ctx, key, emptyBodyDigest, store.Upload{
		Body:     strings.NewReader(""),
		Metadata: map[string]string{metadataAttempt: rand.Text()},
		Lock:     request.Lock,
	})
	return err
}
