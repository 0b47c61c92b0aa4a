package statemachine

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// Work is a long step. What it found out goes into the record R of the pass that collects it.
type Work[R any] func(ctx context.Context) (func(R), error)

// Background runs long steps beside the passes, at most one for each object, so that no worker of the queue is held by a download. It
// remembers nothing across restarts: a step that was cut off is simply run again. It is a Runnable of the manager, which ends all steps when it ends.
type Background[R any] struct {
	mu    sync.Mutex
	tasks map[types.UID]*task[R]
	Wake  chan event.GenericEvent
	since time.Time
	// setbacks are of jobs whose last step failed. The queue's own back-off ends with the pass that begins the step anew, so these pauses are kept here.
	setbacks map[types.UID]*BackoffError
	// waited is how long steps of a job have waited for their turn, beyond what is noted in its record.
	waited    map[types.UID]time.Duration
	pauses    workqueue.TypedRateLimiter[types.UID]
	onWaiting func(context.Context, func(begins bool)) context.Context
}

type task[R any] struct {
	step   string
	cancel context.CancelFunc
	done   chan struct{}
	// left is what the step may still take, as of since; its timer stands still while it waits for others.
	left    time.Duration
	since   time.Time
	timer   *time.Timer
	waiting bool
	// apply and err are read after done is closed.
	apply func(R)
	err   error
}

// wakeBuffer is more than there are restores at once. A wake-up beyond it is lost, and the recheck timer makes up for it.
const wakeBuffer = 1024

// NewBackground makes one without any steps. A step that waits for others says so through the context that onWaiting makes.
func NewBackground[R any](onWaiting func(context.Context, func(begins bool)) context.Context) *Background[R] {
	return &Background[R]{
		onWaiting: onWaiting,
		tasks:     map[types.UID]*task[R]{}, Wake: make(chan event.GenericEvent, wakeBuffer),
		setbacks: map[types.UID]*BackoffError{}, waited: map[types.UID]time.Duration{}, pauses: ratelimit.LimiterOf[types.UID](),
	}
}

func (t *task[R]) finished() bool {
	select {
	case <-t.done:
		return true
	default:
		return false
	}
}

// Start implements manager.Runnable.
func (b *Background[R]) Start(ctx context.Context) error {
	<-ctx.Done()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, t := range b.tasks {
		t.cancel()
	}
	return nil
}

// ActiveSince is when the first pass was made. Passes are made by the elected controller only, and by none that was away for a while: it would no longer be that.
func (b *Background[R]) ActiveSince(now time.Time) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.since.IsZero() {
		b.since = now
	}
	return b.since
}

// Running tells whether a step of the job is under way.
func (b *Background[R]) Running(job types.UID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.tasks[job]
	return t != nil && !t.finished()
}

// Begin starts a step, unless one of the job is under way. It ends at the deadline, without the time that it waits for others; the job is looked at again when it has ended.
func (b *Background[R]) Begin(ctx context.Context, job client.Object, step string, deadline time.Duration, do Work[R]) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if t := b.tasks[job.GetUID()]; t != nil && !t.finished() {
		return
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	t := &task[R]{step: step, cancel: cancel, done: make(chan struct{}), left: deadline, since: time.Now(), timer: time.AfterFunc(deadline, cancel)}
	b.tasks[job.GetUID()] = t
	ctx = b.onWaiting(ctx, func(begins bool) { b.waits(job, t, begins) })
	go func() {
		defer cancel()
		t.apply, t.err = do(ctx)
		t.timer.Stop()
		close(t.done)
		b.Enqueue(job)
	}()
}

// Enqueue has a job looked at.
func (b *Background[R]) Enqueue(job client.Object) {
	select {
	case b.Wake <- event.GenericEvent{Object: job}:
	default:
	}
}

// Advance begins a step, or gives what to do with the result of one that has ended: nil while there is none. Between the two the job waits. One that failed is begun
// anew after a pause, which ends each pass with the same error.
func (b *Background[R]) Advance(ctx context.Context, job client.Object, step string, deadline time.Duration, do Work[R]) (apply func(R), err error) {
	apply, err, ended := b.Collect(job.GetUID(), step)
	if ended {
		return apply, err
	}
	if s := b.LastFailure(job.GetUID()); s != nil && time.Now().Before(s.Until) {
		return nil, s
	}
	b.Begin(ctx, job, step, deadline, do)
	return nil, nil
}

// Collect takes the result of a step that has ended, once.
func (b *Background[R]) Collect(job types.UID, step string) (apply func(R), err error, ended bool) { //nolint:revive // whether there is a result comes last
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.tasks[job]
	if t == nil || !t.finished() {
		return nil, nil, false
	}
	delete(b.tasks, job)
	if t.err != nil {
		b.setbacks[job] = NewBackoffError(t.err, time.Now().Add(b.pauses.When(job)))
	} else {
		b.forget(job)
	}
	return t.apply, t.err, t.step == step
}

// LastFailure is why the last step of the job failed, until one succeeds; nil where none did.
func (b *Background[R]) LastFailure(job types.UID) *BackoffError {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.setbacks[job]
}

func (b *Background[R]) forget(job types.UID) {
	delete(b.setbacks, job)
	b.pauses.Forget(job)
}

// Stop breaks a step off and waits until it has let go.
func (b *Background[R]) Stop(job types.UID) {
	b.mu.Lock()
	t := b.tasks[job]
	delete(b.tasks, job)
	delete(b.waited, job)
	b.forget(job)
	b.mu.Unlock()
	if t != nil {
		t.cancel()
		<-t.done
	}
}

// waits takes the time of a step out of its allowance while it waits for others, and has the job looked at: its status says so.
func (b *Background[R]) waits(job client.Object, t *task[R], begins bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if begins {
		t.timer.Stop()
		t.left -= now.Sub(t.since)
	} else {
		t.timer.Reset(t.left)
		if b.tasks[job.GetUID()] == t {
			b.waited[job.GetUID()] += now.Sub(t.since)
		}
	}
	t.waiting, t.since = begins, now
	b.Enqueue(job)
}

// Waiting tells whether a step of the job waits for its turn, and how long steps have done so beyond what is noted.
func (b *Background[R]) Waiting(job types.UID) (now bool, unnoted time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	unnoted = b.waited[job]
	if t := b.tasks[job]; t != nil && t.waiting {
		return true, unnoted + time.Since(t.since)
	}
	return false, unnoted
}

// MarkRecorded takes note that a part of the waiting is recorded.
func (b *Background[R]) MarkRecorded(job types.UID, part time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waited[job] -= part
}
