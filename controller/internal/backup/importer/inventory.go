// Package importer lists the snapshots in a bucket or a mirror and creates Backups for them, for disaster recovery.
//
// A Source opens an Inventory, the Inventory finds an Item for each snapshot, and an Importer creates the Backups. Two
// companions may be stored beside a snapshot. The manifest describes the snapshot's Backup. The recovery document is
// encrypted ("sealed"), and has the CA and service-account keys of the control planes.
//
// An etcd that is reinstalled empty starts a new lineage.
package importer

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Bucket gives read-only access to a bucket.
type Bucket interface {
	store.Reader
	store.Lister
}

// Inventory lists the part of a bucket that a strategy writes to, or a mirror.
type Inventory struct {
	// Exactly one of Bucket and Mirror is set.
	Bucket Bucket
	Mirror *Mirror
	// Private is set if Bucket is a private store whose identities and recovery documents are to be used.
	Private      *PrivateStore
	Destinations Destinations
	// Newest limits the number of snapshots of each lineage, and 0 means no limit. With a limit, flawed snapshots are
	// skipped too. Those are safety snapshots, and snapshots with only half-restored control planes.
	Newest int
	// KeepFlawed returns the flawed snapshots although Newest is set. They do not count towards that limit.
	KeepFlawed bool
	// WithControlPlanes also returns the snapshots of one control plane, which must never stand in for a whole etcd.
	WithControlPlanes bool
	// Namespace, if set, selects one namespace.
	Namespace string
	// Lineage, if set, selects one lineage.
	Lineage string

	// Skipped lists the objects that the last call of Find skipped.
	Skipped []Skip
	// SetAside has the snapshots of one control plane that it did not return. They still show that a restore has run.
	SetAside []*Item
}

// concurrentReads is the number of objects that are inspected in parallel.
const concurrentReads = 16

// snapshotName returns the name of the snapshot in an object, or false if the key is not that of a snapshot.
func snapshotName(key string) (string, bool) {
	name, _, isSnapshot := backupstrategy.SnapshotNameOf(key)
	return name, isSnapshot
}

// Find lists the snapshots, sorted by namespace and then from the oldest to the newest.
func (inv *Inventory) Find(ctx context.Context) ([]*Item, error) {
	inv.Skipped = nil

	find := inv.findSnapshots
	if inv.Mirror != nil {
		find = inv.findCopies
	}
	items, err := find(ctx)
	if err != nil {
		return nil, err
	}
	if !inv.WithControlPlanes {
		items = inv.setAsideControlPlanes(items)
	}
	items = inv.applySelection(items)

	slices.SortFunc(inv.Skipped, func(a, b Skip) int { return cmp.Compare(a.Key, b.Key) })
	slices.SortFunc(items, func(a, b *Item) int {
		return cmp.Or(
			cmp.Compare(a.Namespace, b.Namespace),
			a.TakenAt.Compare(b.TakenAt),
			cmp.Compare(a.Key, b.Key),
		)
	})
	return items, nil
}

// findSnapshots lists and inspects the snapshots in the bucket.
func (inv *Inventory) findSnapshots(ctx context.Context) ([]*Item, error) {
	items, err := inv.listBucket(ctx)
	if err != nil {
		return nil, err
	}
	items = inv.limitWithoutManifest(items)

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentReads)
	for _, item := range items {
		group.Go(func() error { return inv.inspect(ctx, item) })
	}
	return items, group.Wait()
}

// listBucket returns an item for each snapshot in the bucket, and notes the objects that belong to no snapshot as
// skipped. Folders and the objects of change logs are ignored without a note. It downloads nothing.
func (inv *Inventory) listBucket(ctx context.Context) ([]*Item, error) {
	prefix, err := inv.Destinations.Prefix(inv.Namespace)
	if err != nil {
		return nil, err
	}

	var items []*Item
	otherSizes := map[string]int64{} // by key
	for object, err := range inv.Bucket.List(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		_, isStaged := artifact.PreparedFor(object.Key)
		isFolder := strings.HasSuffix(object.Key, "/") // some stores list folders
		_, isSnapshot := snapshotName(object.Key)
		isSigningKey := strings.HasPrefix(object.Key, private.SigningKeysFolder)
		switch {
		case isStaged:
			inv.skip(object.Key, "staged snapshot of a restore")
		case isSnapshot && !isFolder:
			items = append(items, &Item{
				Key:       object.Key,
				SizeBytes: object.Size,
				TakenAt:   object.Modified.UTC(),
				Outcome:   Found,

				namespaceUID: namespaceUIDOf(object.Key),
			})
		case !isFolder && !isSigningKey && !inChangeLog(object.Key):
			otherSizes[object.Key] = object.Size
		}
	}

	for _, item := range items {
		item.takeCompanions(otherSizes)
	}
	for key := range otherSizes {
		if isCompanion(key) {
			inv.skip(key, "its snapshot is missing")
		} else {
			inv.skip(key, "not a snapshot: the name does not end in "+backupstrategy.SnapshotSuffix)
		}
	}
	return items, nil
}

// isCompanion reports whether a key is that of a snapshot's manifest or recovery document.
func isCompanion(key string) bool {
	described, isJSON := strings.CutSuffix(key, backupstrategy.ManifestSuffix)
	_, describesSnapshot := snapshotName(described)
	isManifest := isJSON && describesSnapshot
	isDocument := strings.HasSuffix(key, backupstrategy.SecretsSuffix)
	return isManifest || isDocument
}

// takeCompanions moves the entries of the item's manifest and recovery document out of a map of object sizes by key.
func (i *Item) takeCompanions(sizes map[string]int64) {
	i.companions = map[string]int64{}
	for _, suffix := range []string{backupstrategy.ManifestSuffix, backupstrategy.SecretsSuffix} {
		if size, ok := sizes[i.Key+suffix]; ok {
			i.companions[suffix] = size
			delete(sizes, i.Key+suffix)
		}
	}
	_, i.Sealed = i.companions[backupstrategy.SecretsSuffix]
}

// readCompanion reads a manifest or a recovery document. An oversized file is a terminal error, so that it affects only
// this snapshot.
func (inv *Inventory) readCompanion(ctx context.Context, item *Item, suffix string, limit int64) ([]byte, error) {
	if size := item.companions[suffix]; size > limit {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonArtifactInvalid,
			"its %s file has %d bytes; the limit is %d", suffix, size, limit)
	}
	return store.Text(ctx, inv.Bucket, item.Key+suffix, limit)
}
