package impact

import (
	"slices"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// A Replace cannot leave out a prefix. This file finds the control planes that it would harm because they were created
// after the backup.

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

// guardsNeighbors reports whether the restore is a Replace that a user has started to get older data. The return to a safety
// snapshot, a migration, a quorum recovery and the command recover are not.
func (s Survey) guardsNeighbors() bool { return s.cp.Guards.Neighbors && !s.cp.Origin.SafetySnapshot }

// continuesBackup reports whether the running etcd has gone on from the restored state. It has not if it was installed
// again or has lost data, even if no backup has noticed the loss yet.
func (s Survey) continuesBackup() bool {
	restoredRevision := s.cp.Revision
	if point := s.cp.Source.Log; point != nil {
		restoredRevision = point.Revision
	}
	return s.cp.PreviousLineage == s.cp.Lineage && s.findings.LiveRevision >= restoredRevision
}

// Existing returns the control planes that refer to a DataStore on this etcd.
func (s Survey) Existing() []kamajiv1alpha1.TenantControlPlane {
	return kamaji.UsersOf(s.all, s.dataStores)
}
