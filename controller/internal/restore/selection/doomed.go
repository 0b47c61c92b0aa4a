package selection

import (
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// doomedVolume is a PersistentVolume whose disk Kubernetes is going to delete or erase, whatever the restore does.
type doomedVolume struct {
	name string
	// claim is the namespace/name of the volume's claim.
	claim string
	// causes are the terminating objects that lead to the loss: the claim itself, or its direct or indirect owners.
	causes []kube.Ref
	// untraced is true if the claim or one of those owners is gone, so that another deletion may be the cause.
	untraced bool
}

// doomedVolumes returns the live volumes whose claims are deleted, or are about to be. A released volume counts too,
// because its disk may still be waiting to be detached.
func (insp *inspection) doomedVolumes() []doomedVolume {
	terminating := map[*graphNode]kube.Ref{}
	for id, r := range insp.terminatingNow {
		terminating[insp.graph.find(before, id)] = r
	}

	var doomed []doomedVolume
	for _, volume := range insp.sortedKeys(kube.Volumes) {
		if volume.on[before] != nil && !insp.hasLastingDisk(volume) {
			doomed = append(doomed, insp.traceDoomedVolume(volume, terminating))
		}
	}
	return doomed
}

// traceDoomedVolume finds the terminating objects whose deletion leads to the loss of a volume's disk.
func (insp *inspection) traceDoomedVolume(volume *comparedKey, terminating map[*graphNode]kube.Ref) doomedVolume {
	doomed := doomedVolume{name: volume.Name, claim: volume.on[before].Claim}
	if !insp.isHeldByClaim(volume, before) {
		doomed.untraced = true
		return doomed
	}

	claim := insp.graph.findKey(insp.claimOf(volume, before), before)
	claimAndOwners, complete := insp.graph.withOwners(claim)
	doomed.untraced = !complete
	for _, n := range claimAndOwners {
		if cause, found := terminating[n]; found {
			doomed.causes = append(doomed.causes, cause)
		}
	}
	return doomed
}

// withOwners returns a live object, followed by its direct and indirect owners. The list is incomplete if an owner is
// gone, or if there are too many owners.
func (g *ownerGraph) withOwners(n *graphNode) (all []*graphNode, complete bool) {
	all = []*graphNode{n}
	complete = true

	// The loop also visits the owners that it appends.
	for i := 0; i < len(all); i++ {
		for _, edge := range g.edgesOf(all[i].on[before]) {
			if len(all) > maxDepth {
				return all, false
			}

			owner := g.findOwner(before, edge)
			if owner == nil {
				complete = false
			} else if !slices.Contains(all, owner) {
				all = append(all, owner)
			}
		}
	}
	return all, complete
}

// reachedBy reports whether the deletion of an object also deletes the volume's claim.
func (v doomedVolume) reachedBy(deleting kube.Ref) bool {
	for _, cause := range v.causes {
		deletingDefinesCause := deleting.Resource == kube.Definitions && cause.Resource == deleting.Name
		if cause == deleting || deletingDefinesCause {
			return true
		}
	}

	namespace := deleting.HomeNamespace()
	claimInSameNamespace := strings.HasPrefix(v.claim, namespace+"/")
	if deleting.IsNamespace() {
		return claimInSameNamespace
	}
	if deleting.Resource == kube.Claims || !v.untraced {
		return false
	}

	// The cause cannot be traced. Count the volume if the deletion could reach it, because the user can save only the
	// disks that the refusal names. The deletion of a cluster-scoped object, such as a CRD, can reach claims in any
	// namespace.
	isClusterScoped := namespace == ""
	return claimInSameNamespace || isClusterScoped
}
