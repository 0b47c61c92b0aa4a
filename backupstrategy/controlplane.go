package backupstrategy

import (
	"strings"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// Suffixes of the objects that hold snapshots.
const (
	// SnapshotSuffix is what the operator gives a snapshot of a whole etcd.
	SnapshotSuffix = ".db"
	// ControlPlaneSuffix names a snapshot of one control plane. It differs, so that no program that looks for
	// snapshots of an etcd finds such a file.
	ControlPlaneSuffix = ".control-plane"
)

// OnlyPrefix returns the prefix of the keys in a Backup of one control plane, and "" for a Backup of a whole etcd. A
// tenant can edit it, so each reader of the snapshot compares it with the prefix inside the file.
func OnlyPrefix(b *backupsv1alpha1.Backup) string {
	return b.Spec.DriverMetadata[backupsv1alpha1.MetadataOnlyPrefix]
}

// NoLineage is the lineage that a Backup and its manifest record if the snapshot was imported from a file. No etcd has
// that lineage, because the file may come from any etcd.
const NoLineage = "none"

// Covers reports whether a snapshot with this OnlyPrefix has all keys below a prefix. The empty prefix stands for all
// keys of an etcd.
func Covers(onlyPrefix, prefix string) bool { return strings.HasPrefix(prefix, onlyPrefix) }

// suffixFor returns the suffix of a snapshot with this OnlyPrefix.
func suffixFor(onlyPrefix string) string {
	if onlyPrefix == "" {
		return SnapshotSuffix
	}
	return ControlPlaneSuffix
}

// Snapshot returns the object of a snapshot. onlyPrefix is empty for a snapshot of a whole etcd.
func (d Destination) Snapshot(name, onlyPrefix string) S3Object {
	object := d.Object(d.snapshotKey(name + suffixFor(onlyPrefix)))
	object.OnlyPrefix = onlyPrefix
	return object
}

// underlyingKind returns the kind in status.underlyingResources of a Backup with this folder and OnlyPrefix.
func underlyingKind(folder Destination, onlyPrefix string) string {
	switch {
	case onlyPrefix != "":
		return backupsv1alpha1.UnderlyingControlPlaneKind
	case folder.Encrypted():
		return backupsv1alpha1.UnderlyingEncryptedKind
	default:
		return backupsv1alpha1.UnderlyingSnapshotKind
	}
}

// manifestKind returns the kind of the manifest of a snapshot with this OnlyPrefix.
func manifestKind(onlyPrefix string) string {
	if onlyPrefix == "" {
		return ManifestKind
	}
	return ControlPlaneManifestKind
}
