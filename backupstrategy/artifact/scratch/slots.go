package scratch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// timeSlice is how long a download keeps its slot while others wait. Most finish sooner; a slow one resumes in its next slice.
const timeSlice = 30 * time.Second

var errSliceEnded = errors.New("the time slice has ended and others are waiting")

// slotQueue hands out the slots of a scratch directory in FIFO order.
type slotQueue struct {
	mu        sync.Mutex
	free      int
	waiting   []chan struct{}
	contended chan struct{} // closed while the queue is not empty
}

func newSlotQueue(slots int) *slotQueue {
	return &slotQueue{free: slots, contended: make(chan struct{})}
}

// acquire waits for a slot.
func (t *slotQueue) acquire(ctx context.Context) error {
	t.mu.Lock()
	if t.free > 0 {
		t.free--
		t.mu.Unlock()
		return nil
	}
	granted := make(chan struct{})
	if t.waiting = append(t.waiting, granted); len(t.waiting) == 1 {
		close(t.contended)
	}
	t.mu.Unlock()
	err := await(ctx, granted)
	if err == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.Index(t.waiting, granted); i >= 0 {
		t.dequeue(i)
	} else {
		t.handOver() // the slot arrived just as the context ended
	}
	return err
}

func (t *slotQueue) release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.handOver()
}

// handOver gives a slot to the next waiter. The caller holds the lock.
func (t *slotQueue) handOver() {
	if len(t.waiting) == 0 {
		t.free++
		return
	}
	close(t.waiting[0])
	t.dequeue(0)
}

func (t *slotQueue) dequeue(i int) {
	if t.waiting = slices.Delete(t.waiting, i, i+1); len(t.waiting) == 0 {
		t.contended = make(chan struct{})
	}
}

// slice returns a context that is cancelled once the minimum time has passed and another workspace is waiting.
func (t *slotQueue) slice(ctx context.Context, minimum time.Duration) (context.Context, context.CancelCauseFunc) {
	ctx, end := context.WithCancelCause(ctx)
	go func() {
		select {
		case <-time.After(minimum):
		case <-ctx.Done():
			return
		}
		t.mu.Lock()
		wanted := t.contended
		t.mu.Unlock()
		select {
		case <-wanted:
			end(errSliceEnded)
		case <-ctx.Done():
		}
	}()
	return ctx, end
}

type waitingKey struct{}

// OnWaiting returns a context that calls notify when waiting for others starts and stops, so that a deadline can exclude that time.
func OnWaiting(ctx context.Context, notify func(waits bool)) context.Context {
	return context.WithValue(ctx, waitingKey{}, notify)
}

func await(ctx context.Context, ready <-chan struct{}) error {
	if notify, ok := ctx.Value(waitingKey{}).(func(bool)); ok {
		notify(true)
		defer notify(false)
	}
	select {
	case <-ready:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for space to unpack a snapshot: %w", ctx.Err())
	}
}
