package mirror

import (
	"context"
	"errors"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Remove deletes a copy with all its versions. A missing copy is not an error. A locked copy is left as it is, and the
// error wraps ErrLocked. If the credentials may only hide versions, both objects are hidden, and the error is a
// store.HiddenError.
func (b Bucket) Remove(ctx context.Context, n Name) error {
	// The manifest goes first, because a copy counts as existing for as long as its manifest does.
	keys := []string{b.ManifestKey(n), b.DataKey(n)}
	if err := b.checkUnlocked(ctx, keys...); err != nil {
		return err
	}
	return store.PurgeAll(ctx, b.Store, keys...)
}

// checkUnlocked returns an error that wraps ErrLocked if one of the objects is locked. A missing object is not locked.
func (b Bucket) checkUnlocked(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		info, err := b.Store.Head(ctx, key)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return err
		}
		if info.LockedUntil.After(time.Now()) {
			until := info.LockedUntil.UTC().Format(time.RFC3339)
			return fault.Terminalf(backupsv1alpha1.ReasonCopyLocked, "%s: %w until %s", key, ErrLocked, until)
		}
	}
	return nil
}
