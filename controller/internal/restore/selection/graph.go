package selection

import "hash/maphash"

// side is the state of the control plane before or after the restore.
type side int

const (
	before side = iota
	after
)

// outcome is what Kubernetes' garbage collector and finalizers do to an object. A higher value is worse.
type outcome uint8

const (
	undecided outcome = iota
	stays
	unknown // it depends on an object that cannot be read
	deleted
)

// maxDepth bounds a chain of owners.
const maxDepth = 64

// Estimates of the graph's memory, including the spare capacity of its map and slices.
const (
	nodeBytes = 80
	edgeBytes = 48
)

// graph has the owners of all objects, on both sides. It keeps only hashes: of the UID, or of the name if the object cannot be read.
type graph struct {
	seed  maphash.Seed
	index map[uint64]int
	nodes []node
	edges []edge
	// namesakes has the unreadable objects by the hash of their path, and kinds the kinds of the custom resources.
	namesakes     map[uint64][]namesake
	namesakeBytes int
	kinds         map[string]string
}

type node struct {
	on                        [2]presence
	opaque, written, selected bool
	// restored is true if the object equals the snapshot because it is selected, and diverged if it differs and stays so.
	restored, diverged bool
}

// presence is an object on one side.
type presence struct {
	firstOwner, owners int32
	own                outcome // without regard to its owners; undecided if the object does not exist
	final              outcome
	finished           bool // of a Job
}

// edge has the hashes of an owner reference. Its paths are the name in the dependent's namespace, and in none.
type edge struct {
	uid, kind uint64
	paths     [2]uint64
}

func newGraph() *graph {
	return &graph{seed: maphash.MakeSeed(), index: map[uint64]int{}, namesakes: map[uint64][]namesake{}, kinds: map[string]string{}}
}

func (g *graph) bytes() int { return len(g.nodes)*nodeBytes + len(g.edges)*edgeBytes + g.namesakeBytes }

func (g *graph) id(r ref, o *object) uint64 {
	if o.opaque {
		return maphash.Comparable(g.seed, r)
	}
	return maphash.String(g.seed, o.uid)
}

func (g *graph) edge(namespace string, o owner) edge {
	return edge{
		uid:   maphash.String(g.seed, o.UID),
		kind:  maphash.String(g.seed, o.Kind),
		paths: [2]uint64{g.pathID(namespace, o.Name), g.pathID("", o.Name)},
	}
}

// add adds both sides of a key. They are one node unless the restore replaces the object.
func (g *graph) add(c *change) {
	if c.Resource == definitions {
		g.noteKind(c)
	}
	var p presence
	for s, o := range c.on {
		if o == nil {
			continue
		}
		if c.written || p.own == undecided {
			p = g.presenceOf(c.ref, o)
		}
		if o.opaque && c.written && side(s) == after {
			p.own = unknown
		}
		id := g.id(c.ref, o)
		if _, known := g.index[id]; !known {
			g.index[id] = len(g.nodes)
			g.nodes = append(g.nodes, node{
				opaque: o.opaque, written: c.written, selected: c.selected, restored: c.restored, diverged: c.differs && !c.written,
			})
			if o.opaque {
				g.addNamesake(c.ref, id)
			}
		}
		g.nodes[g.index[id]].on[s] = p
	}
}

//nolint:gosec // the memory budget keeps the number of edges far below MaxInt32
func (g *graph) presenceOf(r ref, o *object) presence {
	p := presence{firstOwner: int32(len(g.edges)), owners: int32(len(o.owners)), own: stays, finished: o.finished}
	if o.terminating() {
		p.own = deleted
	}
	for _, owner := range o.owners {
		g.edges = append(g.edges, g.edge(r.Namespace, owner))
	}
	return p
}

// find returns the object with an ID if it exists on a side, or nil.
func (g *graph) find(s side, id uint64) *node {
	if i, known := g.index[id]; known && g.nodes[i].on[s].own != undecided {
		return &g.nodes[i]
	}
	return nil
}

// staying returns the object with a UID if it exists on both sides, or nil.
func (g *graph) staying(uid string) *node {
	if n := g.find(after, maphash.String(g.seed, uid)); n != nil && n.on[before].own != undecided {
		return n
	}
	return nil
}

// endsFinished reports whether the Job with a UID exists after the restore, and has finished.
func (g *graph) endsFinished(uid string) bool {
	n := g.find(after, maphash.String(g.seed, uid))
	return n != nil && n.on[after].finished
}

// outcomeOf returns the outcome of an object that was added. Call it only when the graph is complete.
func (g *graph) outcomeOf(c *change, s side) outcome {
	if c.on[s] == nil {
		return deleted
	}
	return g.outcome(g.find(s, g.id(c.ref, c.on[s])), s, 0)
}

// outcome follows the garbage collector, which deletes an object once none of its owners is left.
func (g *graph) outcome(n *node, s side, depth int) outcome {
	switch {
	case n == nil:
		return deleted
	case depth > maxDepth:
		return unknown
	}
	p := &n.on[s]
	if p.final != undecided {
		return p.final
	}
	p.final = p.own // objects that own each other are not collected
	if p.owners == 0 {
		return p.final
	}
	best := deleted
	for _, e := range g.edges[p.firstOwner:][:p.owners] {
		owner := g.findOwner(s, e)
		f := g.outcome(owner, s, depth+1)
		if owner != nil && owner.opaque && n.written && s == after {
			f = max(f, unknown) // it has the owner's name, but may have another UID
		}
		best = min(best, f)
	}
	p.final = max(p.own, best)
	return p.final
}

// orphaned counts the objects that the restore does not write, and that are collected because of it.
func (g *graph) orphaned() (count int) {
	for i := range g.nodes {
		if n := &g.nodes[i]; !n.written && g.outcome(n, after, 0) == deleted && g.outcome(n, before, 0) != deleted {
			count++
		}
	}
	return count
}
