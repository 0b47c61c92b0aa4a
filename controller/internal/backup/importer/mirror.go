package importer

import (
	"context"
	"errors"
	"slices"
	"strings"

	"filippo.io/age"
	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
)

// Mirror is a BackupMirror with the private keys that decrypt it.
type Mirror struct {
	*mirroring.Mirror
	Identities []age.Identity

	// credentials are the mirror's own S3 credentials. CheckShareable keeps them out of tenants' namespaces.
	credentials Credentials
}

// mirrorCopy is the copy in a mirror that an item stands for.
type mirrorCopy struct {
	mirrorName string
	stored     mirror.Stored
}

// etcdLineage identifies one lineage of one etcd.
type etcdLineage struct {
	namespace   string
	application string
	lineage     string
}

// findCopies returns an item for each complete copy in the mirror. If Newest is set, it downloads only the manifests of
// the newest copies. That is possible because a copy's name has its lineage and its time.
func (inv *Inventory) findCopies(ctx context.Context) ([]*Item, error) {
	byLineage, err := inv.listMirror(ctx)
	if err != nil {
		return nil, err
	}

	var all []*Item
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentReads)
	for _, items := range byLineage {
		all = append(all, items...)

		// With a limit, one goroutine reads a whole lineage in order, and stops early. Without a limit, all copies are
		// read, so their order does not matter.
		batchSize := len(items)
		if inv.Newest == 0 {
			batchSize = 1
		}
		for batch := range slices.Chunk(items, batchSize) {
			group.Go(func() error { return inv.readNewest(ctx, batch) })
		}
	}
	return all, group.Wait()
}

// listMirror returns the complete copies of the selected lineages. The items have only what a copy's name says.
func (inv *Inventory) listMirror(ctx context.Context) (map[etcdLineage][]*Item, error) {
	entries, err := inv.Mirror.Bucket.ListAll(ctx, inv.Namespace)
	if err != nil {
		return nil, err
	}

	byLineage := map[etcdLineage][]*Item{}
	for _, entry := range entries {
		name := entry.Name
		key := inv.Mirror.Bucket.DataKey(name)
		if !entry.Complete {
			inv.skip(key, "incomplete copy: it is being written or deleted")
			continue
		}
		if !inv.selectsLineage(name.Lineage) {
			inv.skip(key, otherLineage)
			continue
		}

		id := etcdLineage{namespace: name.Namespace, application: name.Application, lineage: name.Lineage}
		byLineage[id] = append(byLineage[id], &Item{
			Key:         key,
			Namespace:   name.Namespace,
			Application: name.Application,
			Lineage:     name.Lineage,
			TakenAt:     name.Time,
			Outcome:     Found,
			mirrored:    &mirrorCopy{mirrorName: inv.Mirror.Name, stored: mirror.Stored{Name: name}},
		})
	}
	return byLineage, nil
}

// readNewest reads the manifests of copies of one lineage, from the newest, until Newest of them are usable.
// applySelection later drops the unread copies as too old.
func (inv *Inventory) readNewest(ctx context.Context, items []*Item) error {
	slices.SortFunc(items, newestFirst)

	usable := 0
	for _, item := range items {
		if err := inv.inspectCopy(ctx, item); err != nil {
			return err
		}
		if item.Usable() {
			usable++
		}
		hasEnough := inv.Newest > 0 && usable == inv.Newest
		if hasEnough {
			break
		}
	}
	return nil
}

// inspectCopy fills in an item from its copy's manifest. If a problem affects only this copy, inspectCopy marks the
// item as Refused and returns nil.
func (inv *Inventory) inspectCopy(ctx context.Context, item *Item) error {
	manifest, err := inv.openManifest(ctx, item)
	switch {
	case errors.Is(err, mirror.ErrWrongKey):
		item.refuse("it is encrypted for another key: add that key to the file of --identity")
	case fault.ClassOf(err) == fault.Terminal:
		item.refuse("%v", err)
	case err != nil:
		return err
	default:
		inv.fillFromCopy(item, manifest)
	}
	return nil
}

// openManifest downloads and decrypts the manifest of an item's copy.
func (inv *Inventory) openManifest(ctx context.Context, item *Item) (mirror.Manifest, error) {
	const noRecordedVersion = ""
	return inv.Mirror.Bucket.Open(ctx, item.mirrored.stored.Name, noRecordedVersion, inv.Mirror.Identities)
}

// fillFromCopy fills in an item from the manifest of its copy. The manifest's description comes from the Backup, and a
// tenant can edit a Backup. So the namespace, the application, the lineage and the time come from the copy's name.
func (inv *Inventory) fillFromCopy(item *Item, m mirror.Manifest) {
	description := m.Backup
	description.Namespace = m.Name.Namespace
	description.Application = etcdApplication(m.Name.Application)
	description.TakenAt = metav1.NewTime(m.Name.Time)
	description.Object.SizeBytes = m.Snapshot.SizeBytes
	description.Object.Checksum = m.Snapshot.Checksum

	snapshot := strings.TrimSuffix(description.Object.File, backupstrategy.EncryptedSuffix)
	snapshot = strings.TrimSuffix(snapshot, backupstrategy.SnapshotSuffix)
	if !validObjectNames(snapshot) {
		snapshot = "copy-" + m.Name.ID
	}
	// The round trip drops anything that is not a UID.
	item.namespaceUID = namespaceUIDOf("~" + description.Object.NamespaceUID + "/" + snapshot)

	item.SizeBytes = m.Snapshot.SizeBytes
	item.Sealed = len(m.Recovery) > 0
	item.mirrored.stored.Data = m.Data
	item.request = newRequest(snapshot)
	item.fillFromManifest(description)
	if item.Outcome == Refused {
		return
	}

	item.Lineage = m.Name.Lineage
	if item.Lineage != lineage.Unknown {
		item.request.Facts.Lineage = item.Lineage
	}
	if err := item.StoreIn(inv.Destinations); err != nil {
		item.refuse("%v", err)
	}
}
