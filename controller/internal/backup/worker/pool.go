package worker

import (
	"context"
	"slices"
	"sync"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

// pool hands out a fixed number of slots. Restores go first, owners take turns, and no owner gets more than half of the slots.
type pool struct {
	name     string
	capacity int

	mu               sync.Mutex
	running, waiting []*slot
	ended            chan struct{} // see awaitEnd
	wantIdle         int           // the callers of awaitEnd that may end an idle worker
	pauses           int
}

// slot is a place in a pool.
type slot struct {
	pool    *pool
	owner   string
	restore bool
	granted chan struct{}
	// preempt, if set, makes the holder release the slot soon. It must not block.
	preempt   func()
	preempted bool
	started   bool // its worker runs
}

// acquire waits for a slot. A restore has no preempt function.
func (p *pool) acquire(ctx context.Context, owner string, preempt func()) (*slot, error) {
	s := &slot{pool: p, owner: owner, restore: preempt == nil, granted: make(chan struct{}), preempt: preempt}
	p.change(func() { p.waiting = append(p.waiting, s) })
	if err := scratch.Await(ctx, s.granted); err != nil {
		s.release()
		return nil, err
	}
	return s, nil
}

// run holds the slot of a restore during a function.
func (p *pool) run(ctx context.Context, owner string, do func(*slot) error) error {
	s, err := p.acquire(ctx, owner, nil)
	if err != nil {
		return err
	}
	defer s.release()
	return do(s)
}

// release may be repeated.
func (s *slot) release() {
	p, isSelf := s.pool, func(other *slot) bool { return other == s }
	p.change(func() {
		p.running, p.waiting = slices.DeleteFunc(p.running, isSelf), slices.DeleteFunc(p.waiting, isSelf)
		if s.started && p.ended != nil {
			close(p.ended)
			p.ended = nil
		}
		s.started = false
	})
}

// awaitEnd waits until a worker has ended, and optionally ends an idle one for that. It reports false if no restore has a worker, or if the
// context ends.
func (p *pool) awaitEnd(ctx context.Context, preemptIdle bool) bool {
	var ended chan struct{}
	p.change(func() {
		if p.ended == nil {
			p.ended = make(chan struct{})
		}
		if slices.ContainsFunc(p.running, func(s *slot) bool { return s.started && s.restore }) {
			ended = p.ended
		}
	})
	if ended != nil && preemptIdle {
		p.change(func() { p.wantIdle++ })
		defer p.change(func() { p.wantIdle-- })
	}
	return ended != nil && scratch.Await(ctx, ended) == nil
}

// setPreempt lets restores take the slot, or with nil ends that.
func (s *slot) setPreempt(preempt func()) {
	s.pool.change(func() { s.preempt, s.preempted = preempt, false })
}

// change applies an edit, grants the free slots, and preempts one holder if a restore still waits.
func (p *pool) change(edit func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	edit()
	next := p.next()
	for ; next != nil && len(p.running) < p.capacity; next = p.next() {
		p.grant(next)
	}
	needsSlot := next != nil && next.restore
	if (needsSlot || p.wantIdle > 0 && p.ended != nil) && !slices.ContainsFunc(p.running, func(s *slot) bool { return s.preempted }) {
		for _, s := range slices.Backward(p.running) { // the newest loses the least work
			if s.preempted = s.preempt != nil && (needsSlot || s.restore); s.preempted {
				s.preempt()
				break
			}
		}
	}
	metrics.WorkerTasks.WithLabelValues(p.name, "running").Set(float64(len(p.running)))
	metrics.WorkerTasks.WithLabelValues(p.name, "waiting").Set(float64(len(p.waiting)))
}

// next returns the first waiter whose owner is below its share. For a restore, the slots that it could preempt do not count.
func (p *pool) next() *slot {
	for _, restores := range []bool{true, false} {
		held := map[string]int{}
		for _, s := range p.running {
			if !restores || s.preempt == nil {
				held[s.owner]++
			}
		}
		for _, s := range p.waiting {
			if s.restore == restores && (restores || p.pauses == 0) && held[s.owner] < max(p.capacity/2, 1) {
				return s
			}
		}
	}
	return nil
}

// grant also moves the owner's other waiters to the end of the queue.
func (p *pool) grant(granted *slot) {
	var others, own []*slot
	for _, s := range p.waiting {
		if s.owner != granted.owner {
			others = append(others, s)
		} else if s != granted {
			own = append(own, s)
		}
	}
	p.running, p.waiting = append(p.running, granted), append(others, own...)
	close(granted.granted)
}

// pause preempts every holder that allows it, and reports whether there was one. No background task starts until resume is called.
func (p *pool) pause() (found bool, resume func()) {
	p.change(func() {
		p.pauses++
		for _, s := range p.running {
			if s.preempted = s.preempt != nil; s.preempted {
				s.preempt()
				found = true
			}
		}
	})
	return found, func() { p.change(func() { p.pauses-- }) }
}
