package verifier

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// CheckExists checks that an object exists and has the expected size. It uses the same credentials as the first restored member.
func (v *Verifier) CheckExists(ctx context.Context, namespace string, source location.Source, prepared StagedSnapshot) error {
	from, err := v.store(ctx, namespace, source)
	if err != nil {
		return err
	}
	info, err := from.Head(ctx, prepared.Key)
	if err != nil {
		return err
	}
	if prepared.SizeBytes > 0 && info.Size != prepared.SizeBytes { // a Backup written manually may record no size
		return store.Failed("HEAD "+prepared.Key, store.ErrChanged,
			fmt.Sprintf("it has %d bytes, but %d were stored", info.Size, prepared.SizeBytes))
	}
	return nil
}

// PutIfAbsent writes an object whose key is that of the source plus the suffix. It never overwrites one: the first version was written when
// the snapshot was taken, and a cluster that imported the snapshot knows less about it.
func (v *Verifier) PutIfAbsent(ctx context.Context, namespace string, source location.Source, suffix string, text []byte) error {
	to, err := v.store(ctx, namespace, source)
	if err != nil {
		return err
	}
	if _, err := to.Head(ctx, source.Key+suffix); !errors.Is(err, store.ErrNotFound) {
		return err
	}
	return to.Put(ctx, source.Key+suffix, store.Content{Body: bytes.NewReader(text), Size: int64(len(text))})
}

// Exists reports whether the store has an object whose key is that of the source plus the suffix.
func (v *Verifier) Exists(ctx context.Context, namespace string, source location.Source, suffix string) (bool, error) {
	from, err := v.store(ctx, namespace, source)
	if err != nil {
		return false, err
	}
	if _, err = from.Head(ctx, source.Key+suffix); errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// CheckWritable checks that the object store would accept an object at the source's key, which must not exist.
func (v *Verifier) CheckWritable(ctx context.Context, namespace string, source location.Source) error {
	to, err := v.storeWithFreshCredentials(ctx, namespace, source)
	if err != nil {
		return err
	}
	return to.Takes(ctx, source.Key)
}

// Remove permanently deletes a Backup's object, all its versions and its accompanying files. Missing objects are not an error. If only
// hidden versions remain, everything else is deleted and the error is a store.HiddenError.
func (v *Verifier) Remove(ctx context.Context, namespace string, source location.Source) error {
	from, err := v.storeWithFreshCredentials(ctx, namespace, source)
	if err != nil {
		return err
	}
	return store.PurgeAll(ctx, from, append([]string{source.Key}, backupstrategy.Beside(source.Key)...)...)
}
