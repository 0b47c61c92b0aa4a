package importer

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
)

// Names returns the names that an import may give the item's Backup, the preferred one first. A user may have reused
// the Backup's original name, whereas the name of its snapshot is unique.
func (i *Item) Names() []string {
	if !validObjectNames(i.request.Snapshot) {
		return []string{i.Backup}
	}
	return []string{i.Backup, i.request.Snapshot}
}

// assignNames chooses the name of each item's Backup. A free name goes to the newest snapshot that had it.
func (imp Importer) assignNames(ctx context.Context, items []*Item) error {
	assigned := sets.New[client.ObjectKey]()
	for _, item := range sortedNewestFirst(items) {
		if item.Outcome != Found {
			continue
		}
		name, err := imp.chooseName(ctx, item, assigned)
		if err != nil {
			return err
		}
		item.Backup = name
		assigned.Insert(client.ObjectKey{Namespace: item.Namespace, Name: name})
	}
	return nil
}

// chooseName returns the name of the Backup that already has an item's snapshot, or else the first free name. If all
// are taken, it returns the original name, which createBackup refuses.
func (imp Importer) chooseName(ctx context.Context, item *Item, assigned sets.Set[client.ObjectKey]) (string, error) {
	var free []string
	for _, name := range item.Names() {
		key := client.ObjectKey{Namespace: item.Namespace, Name: name}
		if assigned.Has(key) {
			continue
		}
		existing := &backupsv1alpha1.Backup{}
		switch err := imp.Client.Get(ctx, key, existing); {
		case apierrors.IsNotFound(err):
			free = append(free, name)
		case err != nil:
			return "", fmt.Errorf("read Backup %s: %w", key, err)
		case snapshots.IsBackupOf(existing, item.request.Snapshot):
			return name, nil
		}
	}
	if len(free) == 0 {
		return item.Backup, nil
	}
	return free[0], nil
}
