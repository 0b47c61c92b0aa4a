package selection

import (
	"hash/maphash"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// The UID of an opaque object is hidden, so an owner reference can match such an object only by its kind and name.
//
// The reference has a kind, but the object's key has a plural. For a custom resource, only the CRD says which of them
// belong together: the plural of Gateway is gateways, but the plural of Policy is policies.

// maxNamesakes limits how many opaque objects the graph keeps under one namespace and name.
const maxNamesakes = 16

// namesake is an opaque object. Any owner reference with its name may refer to it.
type namesake struct {
	id       nodeID
	resource string
}

func (g *ownerGraph) hashPath(namespace, name string) uint64 {
	return maphash.Comparable(g.seed, [2]string{namespace, name})
}

func (g *ownerGraph) addNamesake(r kube.Ref, id nodeID) {
	pathHash := g.hashPath(r.Namespace, r.Name)
	if len(g.namesakes[pathHash]) >= maxNamesakes {
		return
	}
	g.namesakes[pathHash] = append(g.namesakes[pathHash], namesake{id: id, resource: r.Resource})
	g.namesakeBytes += entryBytes + len(r.Resource) + len(r.Path())
}

// noteKind records the kind that a CRD defines on either side. The name of a CRD is the name of its resource.
func (g *ownerGraph) noteKind(c *comparedKey) {
	for _, definition := range c.on {
		if definition != nil && definition.DefinedKind != "" {
			g.customKinds[c.Name] = definition.DefinedKind
		}
	}
}

// findOwner returns the owner that an edge refers to on a side, or nil. Call it only after all keys were added.
func (g *ownerGraph) findOwner(s side, edge ownerEdge) *graphNode {
	if n := g.find(s, edge.id); n != nil {
		return n
	}

	for _, pathHash := range edge.pathHashes {
		for _, candidate := range g.namesakes[pathHash] {
			n := g.find(s, candidate.id)
			if n != nil && g.mayHaveKind(candidate.resource, edge.kindHash) {
				return n
			}
		}
	}
	return nil
}

// mayHaveKind reports whether the objects of a resource may have a kind. If the resource is not built in and has no
// readable CRD, they may have any kind.
func (g *ownerGraph) mayHaveKind(resource string, kindHash uint64) bool {
	kind := resources.KindOf(resource)
	if kind == "" {
		kind = g.customKinds[resource]
	}
	return kind == "" || maphash.String(g.seed, kind) == kindHash
}
