package impact

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// entryAtTarget returns the Backup's entry for a control plane, corrected for what happened between the Backup and the
// recovery target. Without a recovery target, it returns the entry unchanged.
func (s Survey) entryAtTarget(plane controlPlane) checkpoint.OriginControlPlane {
	entry := plane.atBackup
	if s.cp.Source.Log == nil {
		return entry
	}

	if s.arrivedBeforeTarget(plane) {
		entry = checkpoint.OriginControlPlane{Name: plane.name(), UID: string(plane.current.UID), Schema: plane.root}
	}
	if slices.Contains(s.cp.HalfRestored, plane.name()) {
		entry.HalfRestored = true
	}
	return entry
}

// arrivedBeforeTarget reports whether a control plane was created on this etcd, or moved to it, between the Backup and
// the recovery target. The keys at the target are then its own, whatever the Backup says about its prefix.
func (s Survey) arrivedBeforeTarget(plane controlPlane) bool {
	restoresOwnPrefix := s.cp.FromPrefix == ""
	backupListsIt := plane.atBackup.UID == string(plane.current.UID)
	if !restoresOwnPrefix || backupListsIt {
		return false
	}

	created := plane.current.CreationTimestamp
	prefixWasUnused := plane.atBackup.Name == ""
	createdSinceBackup := !created.Before(&s.cp.TakenAt)
	arrivedSinceBackup := prefixWasUnused || createdSinceBackup
	return arrivedSinceBackup && created.Time.Before(s.cp.DataAt())
}
