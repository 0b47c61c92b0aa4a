package worker

import (
	"context"
	"io"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

const (
	// idleLimit is how long a restore may keep a worker or open keys without using them.
	idleLimit = 10 * time.Minute
	// idleGrace is how long an idle Job that has a snapshot is safe from other restores. The next step of its own
	// restore usually follows within seconds.
	idleGrace = 30 * time.Second
)

// idleKind is a kind of thing that a restore keeps. A restore keeps at most one thing of each kind.
type idleKind int

const (
	idleWorker idleKind = iota
	idleKeys
	idleExcerpt
	idleStart
)

type idleKey struct {
	restore types.UID
	kind    idleKind
}

// idleEntry is what a restore keeps between two steps, so that it need not download its snapshot again.
type idleEntry struct {
	value  io.Closer // a *Worker, an *earlyStart, the open keys of a snapshot, or the excerpt of a change log
	timers []*time.Timer
	// heir, if set, takes the place of the restore in the entry's key once the restore has ended.
	heir types.UID
}

// idleFilter selects entries of Queue.idle.
type idleFilter func(idleKey, *idleEntry) bool

type restoreKey struct{}

// ForRestore returns a context whose tasks belong to a RestoreJob. With any other context, the Queue keeps nothing
// between steps.
func ForRestore(ctx context.Context, job types.UID) context.Context {
	return context.WithValue(ctx, restoreKey{}, job)
}

// Keep holds a worker for the restore's next Acquire. It closes a broken worker instead. It also closes a worker in the
// controller that has no snapshot, because such a worker is cheap to replace.
func (q *Queue) Keep(ctx context.Context, w *Worker) {
	cheapToReplace := w.InController() && !w.hasSnapshot()
	if w.closed || cheapToReplace {
		_ = w.Close()
		return
	}
	q.keepIdle(ctx, idleWorker, w)
}

// KeepKeys holds the open keys of a snapshot for the restore's next TakeKeys.
func (q *Queue) KeepKeys(ctx context.Context, keys io.Closer) { q.keepIdle(ctx, idleKeys, keys) }

// TakeKeys returns the keys that the restore passed to KeepKeys, or nil if the Queue does not have them.
func (q *Queue) TakeKeys(ctx context.Context) io.Closer { return q.takeIdleOrInherited(ctx, idleKeys) }

// Forget closes everything that a restore has kept, except what a dry run leaves to its undelete.
func (q *Queue) Forget(job types.UID) {
	q.handOver(job)
	// An early start ends first, because it may still add an idle worker.
	q.closeIdle(func(key idleKey, _ *idleEntry) bool { return key == idleKey{restore: job, kind: idleStart} })
	q.closeIdle(func(key idleKey, _ *idleEntry) bool { return key.restore == job })
}

// keepIdle stores a value for the restore of the context, in place of the previous value of that kind. It closes the
// value instead if the context has ended or belongs to no restore.
func (q *Queue) keepIdle(ctx context.Context, kind idleKind, value io.Closer) {
	job, forRestore := ctx.Value(restoreKey{}).(types.UID)
	if !forRestore || ctx.Err() != nil {
		_ = value.Close()
		return
	}
	if previous := q.takeIdle(ctx, kind); previous != nil {
		_ = previous.Close()
	}

	key := idleKey{restore: job, kind: kind}
	entry := &idleEntry{value: value, heir: heirOf(ctx, value)}

	q.mu.Lock()
	defer q.mu.Unlock()
	q.idle[key] = entry
	expiry := time.AfterFunc(idleLimit, func() { q.closeIdleEntry(entry) })
	entry.timers = []*time.Timer{expiry}
	if w, isWorker := value.(*Worker); isWorker {
		grace := time.AfterFunc(gracePeriod(w), func() { q.allowPreemption(key, entry, w) })
		entry.timers = append(entry.timers, grace)
	}
}

// gracePeriod returns how long an idle worker is safe from other restores. Only a Job with a snapshot is protected.
func gracePeriod(w *Worker) time.Duration {
	if w.InController() || !w.hasSnapshot() {
		return 0
	}
	return idleGrace
}

// allowPreemption lets other restores take the slot of a worker, unless the worker is no longer idle.
func (q *Queue) allowPreemption(key idleKey, entry *idleEntry, w *Worker) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.idle[key] != entry {
		return
	}
	// The pool calls this function with its lock held, and closing a worker needs that lock.
	w.slot.setPreempt(func() { go q.closeIdleEntry(entry) })
}

// takeIdle removes and returns the value of a kind that the restore of the context has kept, or nil.
func (q *Queue) takeIdle(ctx context.Context, kind idleKind) io.Closer {
	job, _ := ctx.Value(restoreKey{}).(types.UID)
	wanted := idleKey{restore: job, kind: kind}

	removed := q.removeIdle(func(key idleKey, _ *idleEntry) bool { return key == wanted })
	if len(removed) == 0 {
		return nil
	}
	return removed[0]
}

// closeIdleEntry closes the value of an entry, unless its restore has already taken the value back.
func (q *Queue) closeIdleEntry(entry *idleEntry) {
	q.closeIdle(func(_ idleKey, other *idleEntry) bool { return other == entry })
}

func (q *Queue) closeIdle(matches idleFilter) {
	for _, value := range q.removeIdle(matches) {
		_ = value.Close()
	}
}

// removeIdle removes the matching entries, stops their timers, and returns their values.
func (q *Queue) removeIdle(matches idleFilter) []io.Closer {
	q.mu.Lock()
	defer q.mu.Unlock()

	var removed []io.Closer
	for key, entry := range q.idle {
		if !matches(key, entry) {
			continue
		}
		delete(q.idle, key)
		for _, timer := range entry.timers {
			timer.Stop()
		}
		removed = append(removed, entry.value)
	}
	return removed
}
