package selection

import (
	"hash/maphash"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// An owner reference has a kind, and a key has a plural. Only a CRD says which belong together: the plural of Gateway is gateways, and
// that of Policy is policies.

// maxNamesakes bounds the unreadable objects of different types that the graph keeps for one name.
const maxNamesakes = 16

// namesake is an unreadable object, which an owner reference can match only by its kind and name.
type namesake struct {
	id       uint64
	resource string
}

func (g *graph) pathID(namespace, name string) uint64 {
	return maphash.Comparable(g.seed, [2]string{namespace, name})
}

func (g *graph) addNamesake(r ref, id uint64) {
	path := g.pathID(r.Namespace, r.name)
	if len(g.namesakes[path]) < maxNamesakes {
		g.namesakes[path] = append(g.namesakes[path], namesake{id: id, resource: r.Resource})
		g.namesakeBytes += entryBytes + len(r.Resource) + len(r.path())
	}
}

// noteKind records the kind of a CRD on either side.
func (g *graph) noteKind(c *change) {
	for _, crd := range c.on {
		if crd != nil && crd.kind != "" {
			g.kinds[c.name] = crd.kind
		}
	}
}

// findOwner returns the owner that an edge refers to on a side, or nil. Call it only when the graph is complete.
func (g *graph) findOwner(s side, e edge) *node {
	if n := g.find(s, e.uid); n != nil {
		return n
	}
	for _, path := range e.paths {
		for _, candidate := range g.namesakes[path] {
			if n := g.find(s, candidate.id); n != nil && g.mayHaveKind(candidate.resource, e.kind) {
				return n
			}
		}
	}
	return nil
}

// mayHaveKind is true for any kind if the resource has no readable CRD.
func (g *graph) mayHaveKind(resource string, kind uint64) bool {
	known := resources.KindOf(resource)
	if known == "" {
		known = g.kinds[resource]
	}
	return known == "" || maphash.String(g.seed, known) == kind
}

// definitionsByKind returns the readable CRDs that exist after the restore.
func (in *inspection) definitionsByKind() map[schema.GroupKind]*object {
	all := map[schema.GroupKind]*object{}
	for name, c := range in.objects[definitions] {
		if crd := c.on[after]; crd != nil && crd.kind != "" {
			all[schema.GroupKind{Group: groupIn(name), Kind: crd.kind}] = crd
		}
	}
	return all
}
