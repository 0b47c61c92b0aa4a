package importer

import (
	"context"
	"errors"
	"path"
	"strconv"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// inChangeLog reports whether a key is that of a segment or a base record. A namespace or an etcd may be named changelog too.
func inChangeLog(key string) bool {
	suffix := path.Ext(key)
	return (suffix == ".seg" || suffix == ".base") && path.Base(path.Dir(path.Dir(key))) == "changelog"
}

// ChangeLog returns where the change log that follows an item is, if it has one.
func (v *Inventory) ChangeLog(item *Item) changelog.Archive {
	if item.mirrored != nil {
		return v.Mirror.Bucket.ChangeLog(item.mirrored.stored.Name, v.Mirror.Identities)
	}
	return changelog.Beside(readOnly{v.Bucket}, item.Key)
}

// Revision returns a revision that the snapshot has reached, or 0 if none is recorded.
func (i *Item) Revision() int64 {
	revision, _ := strconv.ParseInt(i.request.Facts.Revision, 10, 64)
	return revision
}

type readOnly struct{ Bucket }

// Put implements store.Store.
func (readOnly) Put(context.Context, string, store.Content) error { return errors.ErrUnsupported }

// Delete implements store.Store.
func (readOnly) Delete(context.Context, string) error { return errors.ErrUnsupported }
