// Package ratelimit says how soon a controller tries again what has failed.
package ratelimit

import (
	"context"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

const (
	first = 5 * time.Millisecond
	// longest is what the end of an outage may go unnoticed. controller-runtime's own pause grows to a quarter of an hour: the run of a Plan has five minutes, and a
	// tenant whose cluster is being replaced has no etcd meanwhile.
	longest = 30 * time.Second
)

// LimiterOf is the back-off for what a controller does beside its queue.
func LimiterOf[T comparable]() workqueue.TypedRateLimiter[T] {
	return workqueue.NewTypedItemExponentialFailureRateLimiter[T](first, longest)
}

// Complete builds a controller that tries again after a pause what has failed, whatever happens meanwhile.
func Complete(b *builder.Builder, options controller.Options, inner reconcile.Reconciler) error {
	p := newPauses(time.Now)
	options.RateLimiter = p
	return b.WithOptions(options).Complete(p.keep(inner))
}

// pauses are those of one controller. A queue alone does not keep them: each event of an object puts it into the queue at once, and an attempt that fails may leave events
// of its own, such as a lock that was taken and given back, for itself and for its neighbours.
type pauses struct {
	now     func() time.Time
	lengths workqueue.TypedRateLimiter[reconcile.Request]

	mu      sync.Mutex
	ends    map[reconcile.Request]time.Time
	sweepAt int
}

const leastSweep = 64

func newPauses(now func() time.Time) *pauses {
	return &pauses{now: now, lengths: LimiterOf[reconcile.Request](), ends: map[reconcile.Request]time.Time{}, sweepAt: leastSweep}
}

// keep holds a reconciler back until its object's pause has passed.
func (p *pauses) keep(inner reconcile.Reconciler) reconcile.Reconciler {
	return reconcile.Func(func(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
		if left := p.left(request); left > 0 {
			return reconcile.Result{RequeueAfter: left}, nil
		}
		return inner.Reconcile(ctx, request)
	})
}

func (p *pauses) left(request reconcile.Request) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ends[request].Sub(p.now())
}

// When implements workqueue.TypedRateLimiter: a pass has failed.
func (p *pauses) When(request reconcile.Request) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.now()
	p.forget(request, now)
	length := p.lengths.When(request)
	p.ends[request] = now.Add(length)
	if len(p.ends) >= p.sweepAt { // of what has ended well, nobody asks again
		for r := range p.ends {
			p.forget(r, now)
		}
		p.sweepAt = max(leastSweep, 2*len(p.ends))
	}
	return length
}

// Forget implements workqueue.TypedRateLimiter: a pass has not failed, or was held back.
func (p *pauses) Forget(request reconcile.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forget(request, p.now())
}

// forget begins with the shortest pause again where nothing has failed for a while. One pass without a failure is not enough: two that are in each other's way have
// those now and then, and would wake each other without end.
func (p *pauses) forget(request reconcile.Request, now time.Time) {
	if end, ok := p.ends[request]; ok && now.Sub(end) >= longest {
		delete(p.ends, request)
		p.lengths.Forget(request)
	}
}

// NumRequeues implements workqueue.TypedRateLimiter.
func (p *pauses) NumRequeues(request reconcile.Request) int { return p.lengths.NumRequeues(request) }
