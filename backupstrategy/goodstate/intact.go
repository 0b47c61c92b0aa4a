package goodstate

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

// Intact reports whether a snapshot has all the data of a control plane that it lists.
func Intact(controlPlane backupstrategy.ManifestControlPlane) bool {
	return !controlPlane.Deleting && !controlPlane.HalfRestored && !controlPlane.NotWhole
}

// LastIntact returns the newest state without a flaw in which a matching control plane is intact, and that control
// plane's entry in it. The states may be in any order.
func LastIntact(
	states []State, matches func(backupstrategy.ManifestControlPlane) bool,
) (State, backupstrategy.ManifestControlPlane, bool) {
	for _, s := range slices.SortedFunc(slices.Values(states), newestFirst) {
		if s.Flaw != "" {
			continue
		}
		for _, listed := range s.listed {
			if Intact(listed) && matches(listed) {
				return s, listed, true
			}
		}
	}
	return State{}, backupstrategy.ManifestControlPlane{}, false
}

// Listed returns the manifest's entries for the control planes.
func (s State) Listed() backupstrategy.ControlPlanes { return s.listed }
