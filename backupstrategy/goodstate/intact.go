package goodstate

import (
	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

// Intact reports whether a snapshot has all the data of a control plane that it lists.
func Intact(controlPlane backupstrategy.ManifestControlPlane) bool {
	return !controlPlane.Deleting && !controlPlane.HalfRestored && !controlPlane.NotWhole
}

// LastIntact returns the newest state without a flaw in which a matching control plane is intact, and that control
// plane's entry in it. The states may be in any order. A restored one counts as taken at that restore.
func LastIntact(
	states []State, matches func(backupstrategy.ManifestControlPlane) bool,
) (State, backupstrategy.ManifestControlPlane, bool) {
	var last, lastRank State
	var entry backupstrategy.ManifestControlPlane
	found := false
	for _, s := range states {
		for _, listed := range s.listed {
			rank := s.AsRestored(listed.UID)
			isLater := !found || newestFirst(rank, lastRank) < 0
			isGood := rank.Flaw == "" && Intact(listed)
			if isLater && isGood && matches(listed) {
				last, lastRank, entry, found = s, rank, listed, true
			}
		}
	}
	return last, entry, found
}

// Listed returns the manifest's entries for the control planes.
func (s State) Listed() backupstrategy.ControlPlanes { return s.listed }
