package impact

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// A Replace cannot leave out the prefix of a deleted control plane, and a later control plane with that prefix would get
// its Secrets. This file decides which of those prefixes the Replace deletes again, and names the others.

// Purgeable returns the deleted control planes whose keys a Replace deletes from the restored etcd.
func (s Survey) Purgeable() []checkpoint.DeletedControlPlane { return s.deletedWhere(s.isPurgeable) }

// Unowned returns the control planes that do not exist, and whose keys a Replace brings back although the job
// does not name them.
func (s Survey) Unowned() []checkpoint.DeletedControlPlane {
	if !s.guardsNeighbors() {
		return nil
	}
	return s.deletedWhere(func(plane controlPlane) bool { return s.isListedRoot(plane.root) && s.staysUnused(plane) })
}

func (s Survey) deletedWhere(matches func(controlPlane) bool) []checkpoint.DeletedControlPlane {
	var deleted []checkpoint.DeletedControlPlane
	for _, plane := range s.controlPlanes {
		if matches(plane) {
			deleted = append(deleted, checkpoint.DeletedControlPlane{Name: plane.name(), Prefix: plane.root.Prefix()})
		}
	}
	return deleted
}

// LackingEvidence returns the control planes that would be purgeable if the findings had evidence of their deletion.
func (s Survey) LackingEvidence() []life.Identity {
	var owners []life.Identity
	for _, plane := range s.controlPlanes {
		if s.isUnwanted(plane) && !s.isPurgeable(plane) {
			owners = append(owners, s.ownersOf(plane.root)...)
		}
	}
	return owners
}

func (s Survey) isPurgeable(plane controlPlane) bool {
	if !s.isUnwanted(plane) {
		return false
	}
	lacksEvidence := func(owner life.Identity) bool { return !slices.Contains(s.findings.DeletedUIDs, owner.UID) }
	deletionWasSeen := !slices.ContainsFunc(s.ownersOf(plane.root), lacksEvidence)
	// Unless it has lost data, an etcd without the keys is itself the evidence.
	etcdShowsDeletion := s.wasVacant(plane) && s.continuesBackup()
	return deletionWasSeen || etcdShowsDeletion
}

// isUnwanted reports whether nothing speaks for keeping a prefix of the snapshot: its owners are gone, no other control
// plane may take it, the options do not ask for it, and the running etcd is not known to have it.
func (s Survey) isUnwanted(plane controlPlane) bool {
	if !s.guardsNeighbors() || plane.state != stateDeleted || s.isExplicitlyIncluded(plane) {
		return false
	}
	mayBeVacant := s.wasVacant(plane) || s.findings.LiveError != ""
	hasNoOwner := s.ownersAreGone(plane.root) && !s.mayBeClaimed(plane)
	return mayBeVacant && s.isListedRoot(plane.root) && hasNoOwner
}

func (s Survey) wasVacant(plane controlPlane) bool {
	return slices.Contains(s.findings.VacantRoots, string(plane.root))
}

// ownersOf returns the control planes that the Backup lists with a root.
func (s Survey) ownersOf(root backupstrategy.Schema) []life.Identity {
	return slices.DeleteFunc(s.cp.Origin.Identities(), func(listed life.Identity) bool { return listed.Schema != root })
}

// ownersAreGone reports whether the Backup records the UID of each control plane with a root, and none of them exists.
func (s Survey) ownersAreGone(root backupstrategy.Schema) bool {
	mayExist := func(owner life.Identity) bool {
		hasUID := func(tcp kamajiv1alpha1.TenantControlPlane) bool { return string(tcp.UID) == owner.UID }
		return owner.UID == "" || slices.ContainsFunc(s.all, hasUID)
	}
	owners := s.ownersOf(root)
	return len(owners) > 0 && !slices.ContainsFunc(owners, mayExist)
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

// staysUnused reports whether a Replace leaves the keys of a deleted control plane in etcd, unasked.
func (s Survey) staysUnused(plane controlPlane) bool {
	return deletedBlocker.applies(s, plane) && !s.isPurgeable(plane)
}

// warnAboutUnusedKeys names the prefixes that stay without an owner.
func (s Survey) warnAboutUnusedKeys(review *checkpoint.Review) {
	if !s.replaceRewindsHistory() && !s.guardsNeighbors() {
		return
	}
	var names report.Names
	for _, deleted := range s.deletedWhere(s.staysUnused) {
		names.Add(deleted.String())
	}
	warnAbout(review, names, deletedBlocker.problem+". They are restored, and a control plane that is created with that "+
		"prefix gets them. To delete them, see "+manual.DeleteKeys)
}
