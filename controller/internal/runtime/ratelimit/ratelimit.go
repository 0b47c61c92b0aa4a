// Package ratelimit provides the retry backoff of all controllers, and decides which failed reconciles count as errors.
package ratelimit

import (
	"context"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

const (
	minDelay = 5 * time.Millisecond
	// maxDelay limits how long the end of an outage goes unnoticed. controller-runtime's default grows to about 15
	// minutes, but a Plan's run must start within five minutes, and a tenant has no etcd while its cluster is being
	// replaced.
	maxDelay = 30 * time.Second
)

// NewLimiter returns the backoff of the controllers, for retries outside a work queue.
func NewLimiter[T comparable]() workqueue.TypedRateLimiter[T] {
	return workqueue.NewTypedItemExponentialFailureRateLimiter[T](minDelay, maxDelay)
}

// Complete builds a controller that waits out the backoff after a failed reconcile, even if events arrive meanwhile.
func Complete(b *builder.Builder, options controller.Options, r reconcile.Reconciler, guard deps.Guard) error {
	limiter := newBackoff(time.Now)
	options.RateLimiter = limiter
	return b.WithOptions(options).Complete(limiter.enforce(guard(r)))
}

// backoff enforces the retry delays of one controller. The work queue alone does not, because every event enqueues its
// object immediately. A failed attempt may itself cause such events, for example by acquiring and releasing a lock.
type backoff struct {
	now    func() time.Time
	delays workqueue.TypedRateLimiter[reconcile.Request]

	mu       sync.Mutex
	ends     map[reconcile.Request]time.Time // when each object's delay ends
	sweepAt  int                             // the size of ends at which its old entries are removed
	failures map[reconcile.Request]int       // each object's consecutive failures
}

// minSweep is the lowest value of sweepAt.
const minSweep = 64

func newBackoff(now func() time.Time) *backoff {
	return &backoff{
		now:      now,
		delays:   NewLimiter[reconcile.Request](),
		ends:     map[reconcile.Request]time.Time{},
		sweepAt:  minSweep,
		failures: map[reconcile.Request]int{},
	}
}

// enforce wraps a reconciler so that it is not called before the object's delay has elapsed.
func (b *backoff) enforce(inner reconcile.Reconciler) reconcile.Reconciler {
	return reconcile.Func(func(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
		if left := b.remaining(request); left > 0 {
			return reconcile.Result{RequeueAfter: left}, nil
		}
		result, err := inner.Reconcile(ctx, request)
		if err != nil {
			return b.retry(ctx, request, err)
		}
		b.countFailures(request, nil) // a success resets the count
		return result, nil
	})
}

func (b *backoff) remaining(request reconcile.Request) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ends[request].Sub(b.now())
}

// When implements workqueue.TypedRateLimiter: it is called after a failed reconcile.
func (b *backoff) When(request reconcile.Request) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.now()
	b.forget(request, now)
	delay := b.delays.When(request)
	b.ends[request] = now.Add(delay)

	// Finished objects are never reconciled again, so their entries must be swept.
	if len(b.ends) >= b.sweepAt {
		for r := range b.ends {
			b.forget(r, now)
		}
		b.sweepAt = max(minSweep, 2*len(b.ends))
	}
	return delay
}

// Forget implements workqueue.TypedRateLimiter: it is called after a successful or postponed reconcile.
func (b *backoff) Forget(request reconcile.Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.forget(request, b.now())
}

// forget resets the delay once the object has not failed for a while. One success is not enough: two jobs that block
// each other succeed now and then, and would trigger each other endlessly.
func (b *backoff) forget(request reconcile.Request, now time.Time) {
	if end, ok := b.ends[request]; ok && now.Sub(end) >= maxDelay {
		delete(b.ends, request)
		b.delays.Forget(request)
	}
}

// NumRequeues implements workqueue.TypedRateLimiter.
func (b *backoff) NumRequeues(request reconcile.Request) int { return b.delays.NumRequeues(request) }
