package worker

import (
	"context"
	"slices"
	"sync"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

// pool hands out a fixed number of slots. Restores go first, owners take turns, and no owner gets more than half of
// the slots. A slot is the permission to run one worker or one read, and an owner is usually a tenant's namespace.
type pool struct {
	name     string
	capacity int

	mu      sync.Mutex
	running []*slot // in the order in which they were granted
	waiting []*slot
	// workerEnded is closed and reset to nil when a worker ends. awaitWorkerEnd creates it.
	workerEnded chan struct{}
	// idleReclaimers counts the callers of awaitWorkerEnd that may preempt an idle worker.
	idleReclaimers int
	// pauses counts the calls of pauseBackground that have not been resumed.
	pauses int
}

// slot is a place in a pool, or the request for such a place. The lock of the pool guards the fields that change.
type slot struct {
	pool       *pool
	owner      string
	forRestore bool
	granted    chan struct{} // closed when the slot is granted
	// preempt makes the holder release the slot soon, and must not block. It is nil if the slot cannot be preempted.
	// A background task can always be preempted, a restore only while its worker is idle or its read takes long.
	preempt func()
	// preempted means that preempt was called, so the slot is about to become free.
	preempted     bool
	workerStarted bool
}

// notPreemptible is nil. A restore passes it to acquire as its preempt function.
var notPreemptible func()

// acquire waits for a slot. A background task passes the function that preempts it, and a restore passes nil.
func (p *pool) acquire(ctx context.Context, owner string, preempt func()) (*slot, error) {
	s := &slot{
		pool:       p,
		owner:      owner,
		forRestore: preempt == nil,
		granted:    make(chan struct{}),
		preempt:    preempt,
	}
	p.update(func() { p.waiting = append(p.waiting, s) })

	if err := scratch.Await(ctx, s.granted); err != nil {
		s.release()
		return nil, err
	}
	return s, nil
}

// acquireIfFree returns a slot for a restore, or nil if the restore would have to wait or to preempt a holder.
func (p *pool) acquireIfFree(owner string) *slot {
	var free *slot
	p.update(func() {
		if len(p.running) < p.capacity && p.heldByOwner()[owner] < p.ownerShare() {
			free = &slot{pool: p, owner: owner, forRestore: true}
			p.running = append(p.running, free)
		}
	})
	return free
}

// withRestoreSlot waits for a slot with the priority of a restore, and holds the slot while do runs.
func (p *pool) withRestoreSlot(ctx context.Context, owner string, do func(*slot) error) error {
	s, err := p.acquire(ctx, owner, notPreemptible)
	if err != nil {
		return err
	}
	defer s.release()
	return do(s)
}

// release frees a slot, or withdraws the request for it. It is safe to call more than once.
func (s *slot) release() {
	p := s.pool
	isSelf := func(other *slot) bool { return other == s }
	p.update(func() {
		p.running = slices.DeleteFunc(p.running, isSelf)
		p.waiting = slices.DeleteFunc(p.waiting, isSelf)
		if s.workerStarted && p.workerEnded != nil {
			close(p.workerEnded)
			p.workerEnded = nil
		}
		s.workerStarted = false
	})
}

// setPreempt lets restores take the slot by calling preempt. With nil, it protects the slot again.
func (s *slot) setPreempt(preempt func()) {
	s.pool.update(func() {
		s.preempt = preempt
		s.preempted = false
	})
}

// awaitWorkerEnd waits until any worker of the pool has ended, and then returns true. With preemptIdle, the pool ends
// the idle worker of another restore. awaitWorkerEnd returns false if the context ends. It returns false at once if no
// restore has a worker.
func (p *pool) awaitWorkerEnd(ctx context.Context, preemptIdle bool) bool {
	var ended chan struct{}
	p.update(func() {
		if p.workerEnded == nil {
			p.workerEnded = make(chan struct{})
		}
		if p.hasRestoreWorker() {
			ended = p.workerEnded
		}
	})
	if ended == nil {
		return false
	}

	if preemptIdle {
		p.update(func() { p.idleReclaimers++ })
		defer p.update(func() { p.idleReclaimers-- })
	}
	return scratch.Await(ctx, ended) == nil
}

// pauseBackground preempts every holder that allows it, and reports whether there was such a holder. No background
// task starts until resume is called.
func (p *pool) pauseBackground() (preemptedAny bool, resume func()) {
	p.update(func() {
		p.pauses++
		for _, s := range p.running {
			if s.preempt != nil {
				s.preempted = true
				s.preempt()
				preemptedAny = true
			}
		}
	})

	resume = func() {
		p.update(func() { p.pauses-- })
	}
	return preemptedAny, resume
}

// update runs edit with the lock held. It then grants the free slots, and preempts one holder if a restore still
// waits. Every change to the pool goes through update. The methods below it expect the lock to be held.
func (p *pool) update(edit func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	edit()

	next := p.nextWaiter()
	for next != nil && len(p.running) < p.capacity {
		p.grant(next)
		next = p.nextWaiter()
	}

	restoreNeedsSlot := next != nil && next.forRestore
	p.preemptForRestore(restoreNeedsSlot)

	metrics.WorkerTasks.WithLabelValues(p.name, "running").Set(float64(len(p.running)))
	metrics.WorkerTasks.WithLabelValues(p.name, "waiting").Set(float64(len(p.waiting)))
}

// preemptForRestore preempts at most one holder. If a restore needs a slot, any preemptible holder will do. If a
// restore has its slot and waits in awaitWorkerEnd, only the idle worker of another restore is preempted.
func (p *pool) preemptForRestore(restoreNeedsSlot bool) {
	restoreAwaitsIdleWorker := p.idleReclaimers > 0 && p.workerEnded != nil
	if !restoreNeedsSlot && !restoreAwaitsIdleWorker {
		return
	}
	if p.preemptionInProgress() {
		return
	}

	// The newest holder loses the least work.
	for _, s := range slices.Backward(p.running) {
		if s.preempt == nil {
			continue
		}
		if restoreNeedsSlot || s.forRestore {
			s.preempted = true
			s.preempt()
			return
		}
	}
}

func (p *pool) preemptionInProgress() bool {
	return slices.ContainsFunc(p.running, func(s *slot) bool { return s.preempted })
}

func (p *pool) hasRestoreWorker() bool {
	return slices.ContainsFunc(p.running, func(s *slot) bool { return s.workerStarted && s.forRestore })
}

// nextWaiter returns the waiter that gets the next free slot, or nil if no waiter may have it.
func (p *pool) nextWaiter() *slot {
	if restore := p.nextRestore(); restore != nil {
		return restore
	}
	if p.pauses != 0 {
		return nil
	}
	return p.nextBackgroundTask()
}

// nextRestore returns the first waiting restore whose owner is below its share. Slots that can be preempted do not
// count towards the share, so that an owner's background tasks do not hold up its restores.
func (p *pool) nextRestore() *slot {
	heldByOwner := map[string]int{}
	for _, s := range p.running {
		if s.preempt == nil {
			heldByOwner[s.owner]++
		}
	}

	for _, s := range p.waiting {
		if s.forRestore && heldByOwner[s.owner] < p.ownerShare() {
			return s
		}
	}
	return nil
}

// nextBackgroundTask returns the first waiting background task whose owner is below its share.
func (p *pool) nextBackgroundTask() *slot {
	heldByOwner := p.heldByOwner()
	for _, s := range p.waiting {
		if !s.forRestore && heldByOwner[s.owner] < p.ownerShare() {
			return s
		}
	}
	return nil
}

// heldByOwner counts the slots of each owner.
func (p *pool) heldByOwner() map[string]int {
	held := map[string]int{}
	for _, s := range p.running {
		held[s.owner]++
	}
	return held
}

// ownerShare returns how many slots one owner may hold.
func (p *pool) ownerShare() int { return max(p.capacity/2, 1) }

// grant gives a waiter its slot. The other waiters of the same owner move to the end of the queue, so that owners
// take turns.
func (p *pool) grant(waiter *slot) {
	var otherOwners, sameOwner []*slot
	for _, s := range p.waiting {
		if s == waiter {
			continue
		}
		if s.owner == waiter.owner {
			sameOwner = append(sameOwner, s)
		} else {
			otherOwners = append(otherOwners, s)
		}
	}

	p.running = append(p.running, waiter)
	p.waiting = append(otherOwners, sameOwner...)
	close(waiter.granted)
}
