package importer

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"filippo.io/age"
	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
)

// Mirror is a BackupMirror with the keys that decrypt it.
type Mirror struct {
	*offsite.Mirror
	Identities []age.Identity

	credentials Credentials
}

// mirrored is the copy that an item stands for.
type mirrored struct {
	mirror string
	stored mirror.Stored
}

// findCopies returns an item for each copy that may be among the newest of its lineage. Names have the lineage and the time, so the
// manifests of other copies are not downloaded.
func (v *Inventory) findCopies(ctx context.Context) ([]*Item, error) {
	entries, err := v.Mirror.Bucket.ListAll(ctx, v.Namespace)
	if err != nil {
		return nil, err
	}
	lineages := map[[3]string][]*Item{}
	for _, e := range entries {
		n, key := e.Name, v.Mirror.Bucket.DataKey(e.Name)
		switch {
		case !e.Complete:
			v.skip(key, "incomplete copy: it is being written or deleted")
		case v.Lineage != "" && !lineage.Matches(v.Lineage, n.Lineage):
			v.skip(key, otherLineage)
		default:
			id := [3]string{n.Namespace, n.Application, n.Lineage}
			lineages[id] = append(lineages[id], &Item{
				Key: key, Namespace: n.Namespace, Application: n.Application, Lineage: n.Lineage, TakenAt: n.Time, Outcome: Found,
				mirrored: &mirrored{mirror: v.Mirror.Name, stored: mirror.Stored{Name: n}},
			})
		}
	}
	var all []*Item
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentReads)
	for _, items := range lineages {
		all = append(all, items...)
		size := len(items)
		if v.Newest == 0 { // all are read, so their order does not matter
			size = 1
		}
		for part := range slices.Chunk(items, size) {
			group.Go(func() error { return v.readNewest(ctx, part) })
		}
	}
	return all, group.Wait()
}

// readNewest reads the manifests of one lineage until it has enough. Those that it leaves unread are then dropped as too old.
func (v *Inventory) readNewest(ctx context.Context, items []*Item) error {
	slices.SortFunc(items, newestFirst)
	usable := 0
	for _, item := range items {
		m, err := v.Mirror.Bucket.Open(ctx, item.mirrored.stored.Name, "", v.Mirror.Identities)
		switch {
		case errors.Is(err, mirror.ErrWrongKey):
			item.refuse("it is encrypted for another key: add that key to the file of --identity")
		case fault.ClassOf(err) == fault.Terminal:
			item.refuse("%v", err)
		case err != nil:
			return err
		default:
			v.describeCopy(item, m)
		}
		if item.Usable() {
			usable++
		}
		if v.Newest > 0 && usable == v.Newest {
			break
		}
	}
	return nil
}

// describeCopy fills in an item. The name says whose copy it is and when it was taken: the description inside comes from the Backup, which
// its tenant could edit.
func (v *Inventory) describeCopy(item *Item, m mirror.Manifest) {
	described := m.Backup
	described.Namespace, described.Application = m.Name.Namespace, application(m.Name.Application)
	described.TakenAt = metav1.NewTime(m.Name.Time)
	described.Object.SizeBytes, described.Object.Checksum = m.Snapshot.SizeBytes, m.Snapshot.Checksum
	snapshot := strings.TrimSuffix(described.Object.File, snapshotSuffix)
	if !validNames(snapshot) {
		snapshot = "copy-" + m.Name.ID
	}
	item.SizeBytes, item.Sealed, item.mirrored.stored.Data = m.Snapshot.SizeBytes, len(m.Recovery) > 0, m.Data
	item.request = newRequest(snapshot)
	if item.describe(described); item.Outcome == Refused {
		return
	}
	item.Lineage = m.Name.Lineage
	if item.Lineage != lineage.Unknown {
		item.request.Facts.Lineage = item.Lineage
	}
	if err := item.StoreIn(v.Destinations); err != nil {
		item.refuse("%v", err)
	}
}

// openCopy reads the recovery document in a copy's manifest. Items do not keep it, because thousands of them would fill the memory.
func (v *Inventory) openCopy(ctx context.Context, item *Item) (sealing.Secrets, error) {
	m, err := v.Mirror.Bucket.Open(ctx, item.mirrored.stored.Name, "", v.Mirror.Identities)
	if err != nil {
		return sealing.Secrets{}, err
	}
	document, err := sealing.Decode(bytes.NewReader(m.Recovery))
	if err != nil {
		return document, fault.Terminalf(backupsv1alpha1.ReasonArtifactInvalid, "the recovery document of %s: %w", item.Key, err)
	}
	return document, nil
}
