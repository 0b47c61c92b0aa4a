package recovery

import (
	"context"
	"errors"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// readOnly returns a mirror's store that refuses all writes. It still lists directories, if the store does.
func readOnly(writable mirror.Store) mirror.Store {
	guarded := readOnlyStore{Store: writable}
	lister, listsDirectories := writable.(store.DirectoryLister)
	if !listsDirectories {
		return guarded
	}
	return struct {
		readOnlyStore
		store.DirectoryLister
	}{guarded, lister}
}

type readOnlyStore struct{ mirror.Store }

// Put implements store.Store.
func (readOnlyStore) Put(context.Context, string, store.Content) error { return errors.ErrUnsupported }

// Delete implements store.Store.
func (readOnlyStore) Delete(context.Context, string) error { return errors.ErrUnsupported }

// Upload implements store.Uploader.
func (readOnlyStore) Upload(context.Context, string, store.Upload) (store.Info, error) {
	return store.Info{}, errors.ErrUnsupported
}
