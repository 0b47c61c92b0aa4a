package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

const (
	// maxPublicKeyBytes limits the size of the object that holds a public key.
	maxPublicKeyBytes = 4 << 10
	// keyRewriteInterval is the age at which a stored public key is written again.
	keyRewriteInterval = day
	// keyLockMargin is how much longer a public key is locked than a segment that is written at the same time. It
	// covers the segments that are written until the key is written again.
	keyLockMargin = 2 * keyRewriteInterval
)

// WriteKeys stores public signing keys. It writes each key again after a day, so that the key outlives the segments
// that it has signed. Otherwise the key's lock would end first, or a lifecycle rule of the bucket would remove the key
// first. If the store refuses to overwrite a key, that is not an error, because the stored key still verifies the log.
func (b Bucket) WriteKeys(ctx context.Context, keys changelog.Keys, lock store.Lock, now time.Time) error {
	if !lock.Until.IsZero() {
		lock.Until = lock.Until.Add(keyLockMargin)
	}

	for _, id := range slices.Sorted(maps.Keys(keys)) {
		objectKey := b.root() + keysDir + id + ".pem"
		info, err := b.Store.Head(ctx, objectKey)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return err
		}
		isStored := err == nil
		if isStored && now.Sub(info.Modified) <= keyRewriteInterval {
			continue
		}

		publicPEM := changelog.Keys{id: keys[id]}.PEM()
		_, err = b.writeWithChecksum(ctx, objectKey, bytes.NewBuffer(publicPEM), lock)
		if isStored && isRefusal(err) {
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Keys returns the public signing keys in the mirror. Anyone who can write to the bucket can add a key, so the keys
// deserve only as much trust as the bucket's writers.
func (b Bucket) Keys(ctx context.Context) (changelog.Keys, error) {
	objects, err := b.listOldestVersions(ctx, b.root()+keysDir)
	if err != nil {
		return nil, err
	}

	allKeys := changelog.Keys{}
	for _, object := range objects {
		if object.Size > maxPublicKeyBytes {
			continue
		}
		text, err := b.readPublicKey(ctx, object)
		if err != nil {
			return nil, err
		}
		keys, err := changelog.ParseKeys(text)
		if err != nil {
			// A damaged key is skipped. A log that needs this key is later refused as untrusted.
			continue
		}
		maps.Copy(allKeys, keys)
	}
	return allKeys, nil
}

func (b Bucket) readPublicKey(ctx context.Context, object store.Listed) ([]byte, error) {
	body, err := b.getVersionOrCurrent(ctx, object.Key, object.Version)
	if err != nil {
		return nil, err
	}

	text, readErr := io.ReadAll(io.LimitReader(body, maxPublicKeyBytes))
	closeErr := body.Close()
	if err := errors.Join(readErr, closeErr); err != nil {
		return nil, fmt.Errorf("read %s: %w", object.Key, err)
	}
	return text, nil
}
