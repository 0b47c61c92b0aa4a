package impact

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// A Replace cannot leave out a prefix. This file finds the control planes that it would harm because they were created
// or deleted after the backup.

// AtRisk returns the prefixes of the control planes that the snapshot lacks, by name, unless the restore may empty them.
func (s Survey) AtRisk() map[string]string {
	prefixes := map[string]string{}
	for _, plane := range s.controlPlanes {
		// If the list of roots is incomplete, the Backup's list of control planes decides.
		isNewer := plane.state == stateUnlisted && s.isSuccessor(plane)
		isLacking := plane.state == stateAbsent || isNewer
		if !isLacking || slices.Contains(s.cp.EmptyControlPlanes, plane.name()) {
			continue
		}
		// A rollback returns a control plane to its earlier state, even if that was empty. A newer one had no such state.
		isRolledBack := s.cp.Origin.SafetySnapshot && !s.isSuccessor(plane)
		if !isRolledBack {
			prefixes[plane.name()] = plane.root.Prefix()
		}
	}
	return prefixes
}

// Purgeable returns the deleted control planes whose keys a Replace deletes from the restored etcd, so that a later
// control plane of the same name does not get them.
func (s Survey) Purgeable() []checkpoint.DeletedControlPlane {
	var deleted []checkpoint.DeletedControlPlane
	for _, plane := range s.controlPlanes {
		if s.isPurgeable(plane) {
			deleted = append(deleted, checkpoint.DeletedControlPlane{Name: plane.name(), Prefix: plane.root.Prefix()})
		}
	}
	return deleted
}

func (s Survey) isPurgeable(plane controlPlane) bool {
	if plane.state != stateDeleted || s.isExplicitlyIncluded(plane) || !s.absenceShowsDeletion() {
		return false
	}
	wasVacant := slices.Contains(s.findings.VacantRoots, string(plane.root))
	hasNoOwner := s.ownersAreGone(plane.root) && !s.mayBeClaimed(plane)
	return wasVacant && s.isListedRoot(plane.root) && hasNoOwner
}

// absenceShowsDeletion reports whether keys that the running etcd lacks were deleted on purpose. That is unknown if
// etcd was installed again or has lost data, even if no backup has noticed the loss yet.
func (s Survey) absenceShowsDeletion() bool {
	if !s.cp.Guards.Neighbors || s.cp.Origin.SafetySnapshot {
		return false
	}
	restoredRevision := s.cp.Revision
	if point := s.cp.Source.Log; point != nil {
		restoredRevision = point.Revision
	}
	return s.cp.PreviousLineage == s.cp.Lineage && s.findings.LiveRevision >= restoredRevision
}

// ownersAreGone reports whether the Backup records the UID of each control plane with a root, and none of them exists.
func (s Survey) ownersAreGone(root backupstrategy.Schema) bool {
	recorded := false
	for _, entry := range s.cp.Origin.ControlPlanes {
		if entry.Schema != root {
			continue
		}
		hasUID := func(tcp kamajiv1alpha1.TenantControlPlane) bool { return string(tcp.UID) == entry.UID }
		if entry.UID == "" || slices.ContainsFunc(s.all, hasUID) {
			return false
		}
		recorded = true
	}
	return recorded
}

// mayBeClaimed reports whether a control plane has the root of a deleted one, and may use this etcd although it names
// none of its current DataStores: it has no DataStore yet, or the one that the Backup records.
func (s Survey) mayBeClaimed(deleted controlPlane) bool {
	return slices.ContainsFunc(s.all, func(tcp kamajiv1alpha1.TenantControlPlane) bool {
		stores := kamaji.DataStoresUsedBy(&tcp)
		mayUseEtcd := len(stores) == 0 || slices.Contains(stores, deleted.atBackup.DataStore)
		return mayUseEtcd && kamaji.SchemaOf(&tcp) == deleted.root
	})
}

// Existing returns the control planes that refer to a DataStore on this etcd.
func (s Survey) Existing() []kamajiv1alpha1.TenantControlPlane {
	return kamaji.UsersOf(s.all, s.dataStores)
}
