package goodstate

import "slices"

// wasRecovered reports whether a control plane got its new UID in a disaster recovery, and not through a deletion.
// last is the last state with the old UID, and newer has all states after it, newest first.
//
// A recovery restores the data into a new EtcdCluster, and creates the control plane again with its previous schema, so
// that it finds those data. If the old EtcdCluster has a later snapshot, even a safety snapshot, it has outlived the
// control plane. That is a deletion.
func wasRecovered(controlPlane string, last State, newer []State) bool {
	schema := last.schemaOf(controlPlane)
	if last.ClusterUID == "" || schema == "" {
		return false
	}

	mayBeOfOldCluster := func(s State) bool { return s.ClusterUID == "" || s.ClusterUID == last.ClusterUID }
	if slices.ContainsFunc(newer, mayBeOfOldCluster) {
		return false
	}

	for _, s := range slices.Backward(newer) {
		if _, isBack := s.ControlPlanes[controlPlane]; isBack {
			return s.schemaOf(controlPlane) == schema
		}
	}
	return false
}

// schemaOf returns the prefix of a control plane's keys in this state, or "" if that is not known.
func (s State) schemaOf(controlPlane string) string {
	for _, p := range s.listed {
		if p.Namespace+"/"+p.Name == controlPlane {
			return p.DataStoreSchema
		}
	}
	return ""
}
