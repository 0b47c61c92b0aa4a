package verifier

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
)

// CheckExists checks that an object exists and has the expected size. It uses the same credentials as the first member
// of a restored cluster.
func (o *Objects) CheckExists(
	ctx context.Context, namespace string, source location.Source, expected snapshotinfo.StagedSnapshot,
) error {
	bucket, err := o.openStore(ctx, namespace, source)
	if err != nil {
		return err
	}
	_, err = checkSize(ctx, bucket, expected)
	return err
}

// CheckReadable is like CheckExists, but also reads the object's last byte. A store that keeps its metadata apart from
// its data, as SeaweedFS does, still answers HEAD after it has lost the data.
func (o *Objects) CheckReadable(
	ctx context.Context, namespace string, source location.Source, expected snapshotinfo.StagedSnapshot,
) error {
	bucket, err := o.openStore(ctx, namespace, source)
	if err != nil {
		return err
	}
	size, err := checkSize(ctx, bucket, expected)
	if err != nil {
		return err
	}

	// The last plain byte of an encrypted snapshot would take a whole download, so this reads the last stored one.
	stored := bucket.Store
	if source.Encrypted() {
		info, err := stored.Head(ctx, expected.Key)
		if err != nil {
			return err
		}
		size = info.Size
	}
	body, err := stored.Get(ctx, expected.Key, store.Range{Offset: max(size-1, 0)})
	if errors.Is(err, store.ErrRefused) {
		// The store may not support ranges. The first byte needs none.
		body, err = stored.Get(ctx, expected.Key, store.Range{})
	}
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	_, err = io.CopyN(io.Discard, body, 1)
	if errors.Is(err, io.EOF) {
		return store.Failed("GET "+expected.Key, store.ErrUnavailable, "the response has no data")
	}
	return err
}

// checkSize returns the size of an object, or an error if that is not the expected size.
func checkSize(ctx context.Context, bucket store.Reader, expected snapshotinfo.StagedSnapshot) (int64, error) {
	info, err := bucket.Head(ctx, expected.Key)
	if err != nil {
		return 0, err
	}

	// A Backup that was written manually may record no size.
	sizeIsKnown := expected.SizeBytes > 0
	if sizeIsKnown && info.Size != expected.SizeBytes {
		return 0, store.Failed("HEAD "+expected.Key, store.ErrChanged,
			fmt.Sprintf("it has %d bytes, but %d were stored", info.Size, expected.SizeBytes))
	}
	return info.Size, nil
}

// PutIfAbsent writes an object whose key is the source's key plus the suffix. It never overwrites an object. The
// existing object dates from when the snapshot was taken, and a cluster that has only imported the snapshot would
// replace it with less information.
func (o *Objects) PutIfAbsent(
	ctx context.Context, namespace string, source location.Source, suffix string, text []byte,
) error {
	bucket, err := o.openStore(ctx, namespace, source)
	if err != nil {
		return err
	}
	key := source.Key + suffix
	exists, err := objectExists(ctx, bucket.Store, key)
	if err != nil {
		return err
	}
	if exists {
		return nil
	}
	return bucket.Put(ctx, key, store.Content{Body: bytes.NewReader(text), Size: int64(len(text))})
}

// Exists reports whether the store has an object whose key is the source's key plus the suffix.
func (o *Objects) Exists(ctx context.Context, namespace string, source location.Source, suffix string) (bool, error) {
	bucket, err := o.openStore(ctx, namespace, source)
	if err != nil {
		return false, err
	}
	return objectExists(ctx, bucket.Store, source.Key+suffix)
}

func objectExists(ctx context.Context, bucket *s3.Store, key string) (bool, error) {
	_, err := bucket.Head(ctx, key)
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, nil
}

// CheckWritable checks that the object store would accept an object at the source's key. That key must be unused.
// Only a restore may call it for a namespace without an etcd, because that namespace then gets the credentials.
func (o *Objects) CheckWritable(ctx context.Context, namespace string, source location.Source) error {
	if err := o.Credentials.RefreshForRestore(ctx, namespace, source.Folder()); err != nil {
		return err
	}
	bucket, err := o.openStore(ctx, namespace, source)
	if err != nil {
		return err
	}
	// Takes tries an upload, and leaves no object behind.
	return bucket.Takes(ctx, source.Key)
}

// CheckOperatorCanWrite is CheckWritable for an upload as the operator's snapshot Job makes it.
func (o *Objects) CheckOperatorCanWrite(ctx context.Context, namespace string, source location.Source) error {
	bucket, err := o.openStoreWithFreshCredentials(ctx, namespace, source)
	if err != nil {
		return err
	}
	return bucket.TakesFromOperator(ctx, source.Key)
}

// CheckRemovable returns an error if Remove would refuse an object of a private store because of its identity.
func (o *Objects) CheckRemovable(ctx context.Context, namespace string, source location.Source) error {
	bucket, err := o.openStore(ctx, namespace, source)
	if err != nil {
		return err
	}
	return bucket.CheckRemovable(ctx, source.Key)
}

// Remove permanently deletes a Backup's object, all its versions and its accompanying files. Missing objects are not an
// error. If only hidden versions remain, everything else is deleted and the error is a store.HiddenError.
func (o *Objects) Remove(ctx context.Context, namespace string, source location.Source) error {
	bucket, err := o.openStoreWithFreshCredentials(ctx, namespace, source)
	if err != nil {
		return err
	}
	// The files beside a snapshot are its sealed keys and its manifest.
	keys := append([]string{source.Key}, backupstrategy.Beside(source.Key)...)
	return store.PurgeAll(ctx, bucket, keys...)
}

// Recipient returns the public key for which the objects of a private store are encrypted.
func (o *Objects) Recipient(ctx context.Context, namespace string, source location.Source) (age.Recipient, error) {
	bucket, err := o.openStore(ctx, namespace, source)
	return bucket.Keys.Recipient, err
}
