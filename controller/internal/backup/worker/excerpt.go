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

// KeptExcerpt is what a restore has read of its change log.
type KeptExcerpt struct {
	changelog.Excerpt
	memory   *semaphore.Weighted
	reserved int64
}

// TakeExcerpt returns the restore's excerpt for a prefix, which may be empty. The caller must pass it to KeepExcerpt.
func (q *Queue) TakeExcerpt(restore Restore, prefix string) *KeptExcerpt {
	kept, found := q.takeIdleOrInherited(restore, idleExcerpt).(*KeptExcerpt)
	if found && kept.Prefix != prefix {
		_ = kept.Close()
		found = false
	}
	if !found {
		kept = &KeptExcerpt{memory: q.excerptMemory}
		kept.Excerpt = changelog.Excerpt{Prefix: prefix, Reserve: kept.reserve}
	}
	return kept
}

// KeepExcerpt holds an excerpt for the restore's next TakeExcerpt.
func (q *Queue) KeepExcerpt(ctx context.Context, restore Restore, kept *KeptExcerpt) {
	q.keepIdle(ctx, restore, idleExcerpt, kept)
}

func (e *KeptExcerpt) reserve(bytes int64) bool {
	if e.reserved+bytes > maxExcerptBytes || !e.memory.TryAcquire(bytes) {
		return false
	}
	e.reserved += bytes
	return true
}

// CanBeInherited implements Inheritable.
func (*KeptExcerpt) CanBeInherited() bool { return true }

// Close gives up the excerpt's share of the memory.
func (e *KeptExcerpt) Close() error {
	e.memory.Release(e.reserved)
	return nil
}
