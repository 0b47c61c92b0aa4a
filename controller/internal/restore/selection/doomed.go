package selection

import (
	"slices"
	"strings"
)

// doomedVolume is a PersistentVolume whose disk Kubernetes is going to delete or erase.
type doomedVolume struct {
	name string
	// claim is namespace/name.
	claim string
	// causes are the objects that are being deleted, among the claim and its direct and indirect owners.
	causes []ref
	// untraced is true if the claim or one of those owners is gone, so that another deletion may be the cause.
	untraced bool
}

// doomedVolumes returns the volumes whose claims are deleted or about to be, whatever the restore does. A released volume counts, because
// its disk may be waiting to be detached.
func (in *inspection) doomedVolumes() []doomedVolume {
	terminating := map[*node]ref{}
	for id, r := range in.terminating {
		terminating[in.graph.find(before, id)] = r
	}
	var doomed []doomedVolume
	for _, v := range in.sorted(volumes) {
		was := v.on[before]
		if was == nil || in.exists(v) {
			continue
		}
		volume := doomedVolume{name: v.name, claim: was.claim, untraced: true}
		if in.holds(v, before) {
			claim := in.claimOf(v, before)
			lineage, complete := in.graph.withOwners(in.graph.find(before, in.graph.id(claim.ref, claim.on[before])))
			volume.untraced = !complete
			for _, n := range lineage {
				if r, found := terminating[n]; found {
					volume.causes = append(volume.causes, r)
				}
			}
		}
		doomed = append(doomed, volume)
	}
	return doomed
}

// withOwners returns a live object with its direct and indirect owners. They are incomplete if one is gone, or if there are too many.
func (g *graph) withOwners(n *node) (all []*node, complete bool) {
	all = []*node{n}
	complete = true
	for i := 0; i < len(all); i++ {
		p := all[i].on[before]
		for _, e := range g.edges[p.firstOwner:][:p.owners] {
			owner := g.findOwner(before, e)
			switch {
			case len(all) > maxDepth:
				return all, false
			case owner == nil:
				complete = false
			case !slices.Contains(all, owner):
				all = append(all, owner)
			}
		}
	}
	return all, complete
}

// reachedBy reports whether the deletion of an object takes the volume's claim along. If that cannot be traced, the volume counts,
// because a disk that is not named is lost. The deletion of a cluster-scoped object, such as a CRD, can reach claims in any namespace.
func (v doomedVolume) reachedBy(deleting ref) bool {
	isCause := func(cause ref) bool {
		definedByIt := deleting.Resource == definitions && cause.Resource == deleting.name
		return cause == deleting || definedByIt
	}
	atHome := strings.HasPrefix(v.claim, deleting.home()+"/")
	switch {
	case slices.ContainsFunc(v.causes, isCause):
		return true
	case deleting.isNamespace():
		return atHome
	case deleting.Resource == claims || !v.untraced:
		return false
	}
	return atHome || deleting.home() == ""
}
