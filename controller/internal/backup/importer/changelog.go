package importer

import (
	"context"
	"errors"
	"path"
	"strconv"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// inChangeLog reports whether a key is that of a change log's segment or base record. Those are two levels below a
// folder named changelog. The folder's name alone is not enough, because a namespace or an etcd may have that name too.
func inChangeLog(key string) bool {
	suffix := path.Ext(key)
	isSegmentOrBase := suffix == ".seg" || suffix == ".base"
	grandparent := path.Base(path.Dir(path.Dir(key)))
	return isSegmentOrBase && grandparent == "changelog"
}

// ChangeLog returns the archive in which to look for an item's change log. It does not check that the log exists.
func (inv *Inventory) ChangeLog(item *Item) changelog.Archive {
	if item.mirrored != nil {
		return inv.Mirror.Bucket.ChangeLog(item.mirrored.stored.Name, inv.Mirror.Identities)
	}
	// The log is in the same folder as the snapshot.
	return changelog.Beside(readOnlyStore{Bucket: inv.Bucket}, item.Key)
}

// Revision returns a revision that the snapshot has reached, or 0 if none is recorded.
func (i *Item) Revision() int64 {
	revision, _ := strconv.ParseInt(i.request.Facts.Revision, 10, 64)
	return revision
}

// readOnlyStore turns a Bucket into a store.Store that refuses all writes.
type readOnlyStore struct{ Bucket }

// Put implements store.Store.
func (readOnlyStore) Put(context.Context, string, store.Content) error { return errors.ErrUnsupported }

// Delete implements store.Store.
func (readOnlyStore) Delete(context.Context, string) error { return errors.ErrUnsupported }
