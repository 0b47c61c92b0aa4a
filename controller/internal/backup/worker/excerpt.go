package worker

import (
	"context"

	"golang.org/x/sync/semaphore"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
)

// These limits apply to the compressed excerpts of change logs in the controller's memory. A segment that does not fit
// is downloaded again by each read.
const (
	maxExcerptBytes     = 16 << 20
	maxAllExcerptsBytes = 32 << 20
)

// keptExcerpt is what a restore has read of its change log.
type keptExcerpt struct {
	changelog.Excerpt
	memory   *semaphore.Weighted
	reserved int64
}

// WithExcerpt calls read with the restore's excerpt for a prefix, and then keeps the excerpt for the next read.
func (q *Queue) WithExcerpt(ctx context.Context, prefix string, read func(*changelog.Excerpt) error) error {
	kept, found := q.takeIdleOrInherited(ctx, idleExcerpt).(*keptExcerpt)
	if found && kept.Prefix != prefix {
		_ = kept.Close()
		found = false
	}
	if !found {
		kept = &keptExcerpt{memory: q.excerptMemory}
		kept.Excerpt = changelog.Excerpt{Prefix: prefix, Reserve: kept.reserve}
	}

	defer q.keepIdle(ctx, idleExcerpt, kept)
	return read(&kept.Excerpt)
}

func (e *keptExcerpt) reserve(bytes int64) bool {
	if e.reserved+bytes > maxExcerptBytes || !e.memory.TryAcquire(bytes) {
		return false
	}
	e.reserved += bytes
	return true
}

// CanBeInherited implements Inheritable.
func (*keptExcerpt) CanBeInherited() bool { return true }

// Close gives up the excerpt's share of the memory.
func (e *keptExcerpt) Close() error {
	e.memory.Release(e.reserved)
	return nil
}
