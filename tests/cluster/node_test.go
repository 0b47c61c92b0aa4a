package cluster

import (
	"sync"
	"testing"
)

// sharedNode breaks a node once all cells of a row are set up, and repairs it once none of them needs it broken.
type sharedNode struct {
	setUp, tested    sync.WaitGroup
	broken, repaired chan struct{}
}

// nodeUser is one cell's handle on the shared node. In a state without a node, its methods do not block.
type nodeUser struct {
	node          *sharedNode
	setUp, tested func()
}

func newSharedNode(t *testing.T, c *cluster, s state, cells int) *sharedNode {
	n := &sharedNode{broken: make(chan struct{}), repaired: make(chan struct{})}
	n.setUp.Add(cells)
	n.tested.Add(cells)
	if s.node == nil {
		close(n.broken)
		close(n.repaired)
		return n
	}
	var steps sync.WaitGroup
	steps.Go(func() {
		defer close(n.broken)
		n.setUp.Wait()
		s.node(t, c, true)
	})
	steps.Go(func() {
		defer close(n.repaired)
		<-n.broken
		n.tested.Wait()
		s.node(t, c, false)
	})
	t.Cleanup(steps.Wait)
	return n
}

func (n *sharedNode) newUser() *nodeUser {
	return &nodeUser{n, sync.OnceFunc(n.setUp.Done), sync.OnceFunc(n.tested.Done)}
}

func (s *nodeUser) awaitBroken() {
	s.setUp()
	<-s.node.broken
}

// release signals that the cell no longer needs the broken node, and waits until it is repaired.
func (s *nodeUser) release() {
	s.setUp()
	s.tested()
	<-s.node.repaired
}
