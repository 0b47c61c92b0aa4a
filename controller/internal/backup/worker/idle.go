package worker

import (
	"context"
	"io"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

const (
	// idleLimit is how long a restore keeps something without using it.
	idleLimit = 10 * time.Minute
	// idleGrace is how long other restores cannot take an idle Job that has a snapshot. Its next step usually follows within seconds.
	idleGrace = 30 * time.Second
)

// A restore keeps at most one of each kind.
const (
	idleWorker = iota
	idleKeys
)

type idleKey struct {
	restore types.UID
	kind    int
}

// idler is what a restore keeps between two steps, so that it need not download its snapshot again.
type idler struct {
	io.Closer
	timers []*time.Timer
}

type restoreKey struct{}

// ForRestore returns a context whose tasks belong to a RestoreJob. Without one, nothing is kept between steps.
func ForRestore(ctx context.Context, job types.UID) context.Context {
	return context.WithValue(ctx, restoreKey{}, job)
}

// Keep holds a worker for the restore's next Acquire. It closes one that is broken, or that is local and has no snapshot.
func (q *Queue) Keep(ctx context.Context, w *Worker) {
	if w.closed || w.local() != nil && w.Holds == "" {
		_ = w.Close()
		return
	}
	grace := time.Duration(0)
	if w.local() == nil && w.Holds != "" {
		grace = idleGrace
	}
	q.keep(ctx, idleWorker, w, func(key idleKey, i *idler, drop func()) {
		i.timers = append(i.timers, time.AfterFunc(grace, func() {
			q.mu.Lock()
			defer q.mu.Unlock()
			if q.idle[key] == i {
				w.slot.setPreempt(func() { go drop() })
			}
		}))
	})
}

// KeepKeys holds the open keys of a snapshot for the restore's next TakeKeys.
func (q *Queue) KeepKeys(ctx context.Context, keys io.Closer) {
	q.keep(ctx, idleKeys, keys, func(idleKey, *idler, func()) {})
}

// TakeKeys returns what KeepKeys got, or nil.
func (q *Queue) TakeKeys(ctx context.Context) io.Closer { return q.take(ctx, idleKeys) }

// Forget closes all that a restore has kept.
func (q *Queue) Forget(job types.UID) {
	q.dropIdle(func(key idleKey, _ *idler) bool { return key.restore == job })
}

// keep calls kept with the lock held, unless it closes the value at once.
func (q *Queue) keep(ctx context.Context, kind int, value io.Closer, kept func(key idleKey, i *idler, drop func())) {
	job, ok := ctx.Value(restoreKey{}).(types.UID)
	if !ok || ctx.Err() != nil {
		_ = value.Close()
		return
	}
	if previous := q.take(ctx, kind); previous != nil {
		_ = previous.Close()
	}
	key, i := idleKey{job, kind}, &idler{Closer: value}
	drop := func() { q.dropIdle(func(_ idleKey, other *idler) bool { return other == i }) }
	q.mu.Lock()
	defer q.mu.Unlock()
	q.idle[key], i.timers = i, []*time.Timer{time.AfterFunc(idleLimit, drop)}
	kept(key, i, drop)
}

func (q *Queue) take(ctx context.Context, kind int) io.Closer {
	job, _ := ctx.Value(restoreKey{}).(types.UID)
	for _, value := range q.removeIdle(func(key idleKey, _ *idler) bool { return key == idleKey{job, kind} }) {
		return value
	}
	return nil
}

func (q *Queue) dropIdle(matches func(idleKey, *idler) bool) {
	for _, value := range q.removeIdle(matches) {
		_ = value.Close()
	}
}

func (q *Queue) removeIdle(matches func(idleKey, *idler) bool) (removed []io.Closer) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for key, i := range q.idle {
		if !matches(key, i) {
			continue
		}
		delete(q.idle, key)
		for _, timer := range i.timers {
			timer.Stop()
		}
		removed = append(removed, i.Closer)
	}
	return removed
}
