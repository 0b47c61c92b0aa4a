package importer

import (
	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
)

// Uncopied describes a Backup of this cluster as the copy that the mirror would have of it. The item has the key of
// that copy, so it keeps its identity once the mirror has caught up. It has no recovery document, and needs no import.
//
// Uncopied returns nil if the Backup is imported, or cannot be restored by its recorded checksum.
func (inv *Inventory) Uncopied(backup *backupsv1alpha1.Backup) *Item {
	isOwn := !backupsv1alpha1.IsImported(backup) && backupstrategy.KindOf(backup).HoldsSnapshot()
	if !isOwn || !deletionmark.IsUsable(backup) {
		return nil
	}
	object, err := backupstrategy.RestoreSource(backup)
	if err != nil {
		return nil
	}
	name, err := mirroring.NameOfCopy(backup, object.Checksum)
	if err != nil {
		return nil
	}

	item := &Item{
		Key:      inv.Mirror.Bucket.DataKey(name),
		Outcome:  Present,
		mirrored: &mirrorCopy{mirrorName: inv.Mirror.Name, stored: mirror.Stored{Name: name}},
	}
	manifest := mirror.Manifest{Name: name, Backup: backupstrategy.NewManifest(backup, object.Key, nil)}
	manifest.Snapshot.SizeBytes = object.SizeBytes
	manifest.Snapshot.Checksum = object.Checksum
	inv.fillFromCopy(item, manifest)
	if item.Outcome == Refused {
		return nil
	}
	item.InCluster = true
	return item
}
