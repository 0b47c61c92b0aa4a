package changelogstate

import (
	"strconv"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

// Snapshot is what ChooseBase knows about a snapshot that is a base, or may be one.
type Snapshot struct {
	// Base.Backup identifies the snapshot to the caller, and must be unique.
	Base
	// Unconfirmed means that only the store knows whether the snapshot is a base, as for an imported Backup. Base then
	// has only the name, the time at which the snapshot was taken, and the revision, which is 0 if it is unknown.
	Unconfirmed bool
	// Lineage is needed only together with Rules.Lineage.
	Lineage string
	// State names the snapshot's half-restored control planes. Its Flaw is set for a safety snapshot, and for a
	// snapshot in which all control planes are half restored.
	State goodstate.State
}

// SnapshotOf describes a Backup for ChooseBase. It returns false unless the Backup can be restored, and is either a
// usable base or an imported Backup that may be a base.
func SnapshotOf(backup *backupsv1alpha1.Backup) (Snapshot, bool) {
	if !deletionmark.IsUsable(backup) {
		return Snapshot{}, false
	}
	if _, recorded := BaseOf(backup); recorded {
		base, usable := UsableBase(backup)
		return Snapshot{Base: base, State: goodstate.OfBackup(backup)}, usable
	}
	if !backupsv1alpha1.IsImported(backup) {
		return Snapshot{}, false
	}

	revision, err := strconv.ParseInt(backup.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision], 10, 64)
	if err != nil {
		revision = 0
	}
	snapshot := Snapshot{
		Backup: backup.Name, Revision: revision, Start: backup.Spec.TakenAt.Time,
		Unconfirmed: true,
		State:       goodstate.OfBackup(backup),
	}
	return snapshot, snapshot.mayBeBase()
}

// mayBeBase reports whether an unconfirmed snapshot is worth a look in the store. A safety snapshot is never a base,
// and an entirely half-restored snapshot is of no use as one.
func (s Snapshot) mayBeBase() bool {
	return s.State.Flaw == ""
}

// flawedFor reports whether the snapshot is a bad start for the restore of the control plane with a UID. An empty UID
// stands for all control planes.
func (s Snapshot) flawedFor(controlPlaneUID string) bool {
	if s.State.Flaw != "" {
		return true
	}
	for _, halfRestored := range s.State.HalfRestored {
		if controlPlaneUID == "" || s.State.ControlPlanes[halfRestored] == controlPlaneUID {
			return true
		}
	}
	return false
}

// precedes reports whether the snapshot is known to be no later than the target.
func (s Snapshot) precedes(target changelog.Target) bool {
	if target.Revision > 0 {
		revisionKnown := s.Revision > 0
		return revisionKnown && s.Revision <= target.Revision
	}
	return target.Latest || !s.Start.After(target.Time)
}
