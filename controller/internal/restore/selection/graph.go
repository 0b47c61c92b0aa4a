package selection

import (
	"hash/maphash"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// outcome is what Kubernetes' garbage collector and finalizers do to an object. A higher value is worse.
type outcome uint8

const (
	// undecided is the zero value. It is not a result.
	undecided outcome = iota
	stays
	// unknown means that the outcome depends on an object that cannot be read.
	unknown
	deleted
)

// maxDepth limits the length of a chain of owners.
const maxDepth = 64

// These constants estimate the graph's memory, including the spare capacity of its map and slices.
const (
	nodeBytes = 80
	edgeBytes = 48
)

// nodeID identifies an object in the graph. It is the hash of the object's UID. The UID of an opaque object is hidden,
// so its nodeID is the hash of its resource, namespace and name.
type nodeID uint64

// ownerGraph has the owners of all objects, before and after the restore. It predicts what the garbage collector does.
// To save memory, it keeps hashes in place of UIDs and names.
type ownerGraph struct {
	seed maphash.Seed
	// index has the position of each object in nodes.
	index map[nodeID]int
	nodes []graphNode
	// edges has the owner references of all objects. Those of one object are next to each other.
	edges []ownerEdge

	// namesakes has the opaque objects, by the hash of their namespace and name.
	namesakes     map[uint64][]namesake
	namesakeBytes int
	// customKinds has the kind of each custom resource whose CRD is readable.
	customKinds map[string]string
}

// graphNode is one object. The flags written, selected and restored are copied from the object's comparedKey.
type graphNode struct {
	on       [2]nodeState
	opaque   bool
	written  bool
	selected bool
	restored bool
	// diverged is true if the object differs from the snapshot, and still does so after the restore.
	diverged bool
}

// nodeState is an object on one side.
type nodeState struct {
	// firstEdge and edgeCount locate the object's owner references in ownerGraph.edges.
	firstEdge int32
	edgeCount int32
	// ownOutcome disregards the object's owners. It is undecided if the object does not exist on this side.
	ownOutcome outcome
	// finalOutcome includes the effect of the owners. It is undecided until nodeOutcome has computed it.
	finalOutcome outcome
	// finished is true for a Job that has finished.
	finished bool
}

// ownerEdge has the hashes of an owner reference.
type ownerEdge struct {
	id       nodeID
	kindHash uint64
	// pathHashes are the two places where the owner may be: in the dependent's namespace, and cluster-scoped.
	pathHashes [2]uint64
}

func newOwnerGraph() *ownerGraph {
	return &ownerGraph{
		seed:        maphash.MakeSeed(),
		index:       map[nodeID]int{},
		namesakes:   map[uint64][]namesake{},
		customKinds: map[string]string{},
	}
}

// bytes estimates the memory of the graph.
func (g *ownerGraph) bytes() int {
	return len(g.nodes)*nodeBytes + len(g.edges)*edgeBytes + g.namesakeBytes
}

func (g *ownerGraph) idOf(r kube.Ref, o *kube.Object) nodeID {
	if o.Opaque {
		return nodeID(maphash.Comparable(g.seed, r))
	}
	return g.idOfUID(o.UID)
}

func (g *ownerGraph) idOfUID(uid string) nodeID {
	return nodeID(maphash.String(g.seed, uid))
}

// edgeTo returns the edge for an owner reference of an object in a namespace.
func (g *ownerGraph) edgeTo(namespace string, reference kube.Owner) ownerEdge {
	return ownerEdge{
		id:         g.idOfUID(reference.UID),
		kindHash:   maphash.String(g.seed, reference.Kind),
		pathHashes: [2]uint64{g.hashPath(namespace, reference.Name), g.hashPath("", reference.Name)},
	}
}

// edgesOf returns the owner references of an object on one side.
func (g *ownerGraph) edgesOf(state nodeState) []ownerEdge {
	return g.edges[state.firstEdge : state.firstEdge+state.edgeCount]
}

// add adds the objects on both sides of a key. They share one node, unless the restore replaces the live object with an
// object that has another UID.
func (g *ownerGraph) add(c *comparedKey) {
	if c.Resource == kube.Definitions {
		g.noteKind(c)
	}

	var liveState nodeState
	if live := c.on[before]; live != nil {
		liveState = g.newState(c.Ref, live)
		g.nodeFor(c, live).on[before] = liveState
	}

	result := c.on[after]
	if result == nil {
		return
	}

	// An unwritten object is the same on both sides, so the sides share their edges.
	resultState := liveState
	if c.written {
		resultState = g.newState(c.Ref, result)
		if result.Opaque {
			// The written value may have a deletionTimestamp, or owners that are gone.
			resultState.ownOutcome = unknown
		}
	}
	g.nodeFor(c, result).on[after] = resultState
}

// nodeFor returns the node of a key's object, and adds that node if it is missing. The pointer is valid until the next
// node is added.
func (g *ownerGraph) nodeFor(c *comparedKey, o *kube.Object) *graphNode {
	id := g.idOf(c.Ref, o)
	if i, known := g.index[id]; known {
		return &g.nodes[i]
	}

	i := len(g.nodes)
	g.index[id] = i
	g.nodes = append(g.nodes, graphNode{
		opaque:   o.Opaque,
		written:  c.written,
		selected: c.selected,
		restored: c.restored,
		diverged: c.differs && !c.written,
	})
	if o.Opaque {
		g.addNamesake(c.Ref, id)
	}
	return &g.nodes[i]
}

// newState adds the edges of an object, and returns the state that refers to them.
//
//nolint:gosec // the memory budget keeps the number of edges far below MaxInt32
func (g *ownerGraph) newState(r kube.Ref, o *kube.Object) nodeState {
	state := nodeState{
		firstEdge:  int32(len(g.edges)),
		edgeCount:  int32(len(o.Owners)),
		ownOutcome: stays,
		finished:   o.Finished,
	}
	if o.Terminating() {
		state.ownOutcome = deleted
	}

	for _, reference := range o.Owners {
		g.edges = append(g.edges, g.edgeTo(r.Namespace, reference))
	}
	return state
}

func (n *graphNode) existsOn(s side) bool {
	return n.on[s].ownOutcome != undecided
}

// find returns the object with an ID if it exists on a side, and otherwise nil.
func (g *ownerGraph) find(s side, id nodeID) *graphNode {
	if i, known := g.index[id]; known && g.nodes[i].existsOn(s) {
		return &g.nodes[i]
	}
	return nil
}

// findKey returns the object that a key holds on a side. The key must have been added, and must hold an object there.
func (g *ownerGraph) findKey(c *comparedKey, s side) *graphNode {
	return g.find(s, g.idOf(c.Ref, c.on[s]))
}

// findOnBothSides returns the object with a UID if it exists before and after the restore, and otherwise nil.
func (g *ownerGraph) findOnBothSides(uid string) *graphNode {
	if n := g.find(after, g.idOfUID(uid)); n != nil && n.existsOn(before) {
		return n
	}
	return nil
}

// isFinishedAfterRestore reports whether the Job with a UID exists after the restore, and has finished.
func (g *ownerGraph) isFinishedAfterRestore(uid string) bool {
	job := g.find(after, g.idOfUID(uid))
	return job != nil && job.on[after].finished
}

// keyOutcome returns the outcome of the object that a key holds on a side. A missing object counts as deleted.
// Call it only after all keys were added.
func (g *ownerGraph) keyOutcome(c *comparedKey, s side) outcome {
	if c.on[s] == nil {
		return deleted
	}
	return g.nodeOutcome(g.findKey(c, s), s, 0)
}

// nodeOutcome follows the rule of the garbage collector, which deletes an object once none of its owners is left.
// A nil node counts as deleted. depth counts the recursive calls.
func (g *ownerGraph) nodeOutcome(n *graphNode, s side, depth int) outcome {
	if n == nil {
		return deleted
	}
	if depth > maxDepth {
		return unknown
	}

	state := &n.on[s]
	if state.finalOutcome != undecided {
		return state.finalOutcome
	}

	// This preliminary result ends the recursion for objects that own each other. Kubernetes does not collect those.
	state.finalOutcome = state.ownOutcome
	if state.edgeCount == 0 {
		return state.finalOutcome
	}

	isRestoredValue := n.written && s == after
	bestOwnerOutcome := deleted
	for _, edge := range g.edgesOf(*state) {
		owner := g.findOwner(s, edge)
		ownerOutcome := g.nodeOutcome(owner, s, depth+1)

		// An opaque owner matches by its name only. The restored reference may ask for another UID.
		matchedByName := owner != nil && owner.opaque
		if matchedByName && isRestoredValue {
			ownerOutcome = max(ownerOutcome, unknown)
		}
		bestOwnerOutcome = min(bestOwnerOutcome, ownerOutcome)
	}

	state.finalOutcome = max(state.ownOutcome, bestOwnerOutcome)
	return state.finalOutcome
}

// countOrphaned counts the objects that the restore does not write, but that are garbage-collected because of it.
func (g *ownerGraph) countOrphaned() int {
	count := 0
	for i := range g.nodes {
		n := &g.nodes[i]
		if n.written {
			continue
		}
		if g.nodeOutcome(n, after, 0) == deleted && g.nodeOutcome(n, before, 0) != deleted {
			count++
		}
	}
	return count
}
