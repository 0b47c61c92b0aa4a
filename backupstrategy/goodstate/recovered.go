package goodstate

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

// wasRecovered reports whether a control plane got its new UID in a disaster recovery, and not through a deletion.
// last is the last good state with the old UID, and newer has all states after it, newest first.
//
// A recovery restores the data into a new EtcdCluster, and creates the control plane again with its previous schema, so
// that it finds those data. Anything else counts as a deletion, because a needless warning does less harm than a
// missing one.
func wasRecovered(controlPlane string, last State, newer []State) bool {
	// A later safety snapshot can show that the control plane still existed. Only the states after it tell its fate.
	uid := last.ControlPlanes[controlPlane]
	stillHasIt := func(s State) bool { return s.hasComplete(controlPlane) && s.ControlPlanes[controlPlane] == uid }
	if index := slices.IndexFunc(newer, stillHasIt); index >= 0 {
		last = newer[index]
		newer = newer[:index]
	}

	schema := last.schemaOf(controlPlane)
	if last.ClusterUID == "" || schema == "" || len(newer) == 0 {
		return false
	}

	// If the old EtcdCluster has a later snapshot, even a safety snapshot, it has outlived the control plane.
	mayBeOfOldCluster := func(s State) bool { return s.ClusterUID == "" || s.ClusterUID == last.ClusterUID }
	if slices.ContainsFunc(newer, mayBeOfOldCluster) {
		return false
	}

	// If the next snapshot lacks the control plane, it may have been deleted before the disaster.
	next := newer[len(newer)-1]
	successorUID, isBack := next.ControlPlanes[controlPlane]
	if !isBack || next.schemaOf(controlPlane) != schema {
		return false
	}

	// If the successor has a good state, its deletion is a Loss of its own. Otherwise, last is still the newest good
	// state of the data.
	isGoodForSuccessor := func(s State) bool {
		return s.Flaw == "" && s.hasComplete(controlPlane) && s.ControlPlanes[controlPlane] == successorUID
	}
	return slices.ContainsFunc(newer, isGoodForSuccessor)
}

// schemaOf returns the prefix of a control plane's keys in this state, or "" if that is not known.
func (s State) schemaOf(controlPlane string) backupstrategy.Schema {
	listed, _ := s.listed.Named(controlPlane)
	return listed.DataStoreSchema
}
