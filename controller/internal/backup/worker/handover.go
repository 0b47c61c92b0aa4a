package worker

import (
	"context"
	"io"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/types"
)

// An undelete usually follows its dry run, and needs the same keys. So the dry run leaves what it has verified to the
// next undelete in its namespace, for up to idleLimit. A dry run inherits nothing, so that it always tests the store.
//
// Other restores read the store again. They stop control planes and delete keys, so they have to know that they could
// still finish after a restart of the controller.

// Inheritable is a kept value that may be left to an undelete.
type Inheritable interface {
	// CanBeInherited is true if checksums identify the value, and it needs no worker.
	CanBeInherited() bool
}

type undeleteKey struct{}

type undelete struct {
	heir   types.UID
	dryRun bool
	// withheld is set by LeaveNothing.
	withheld *atomic.Bool
}

// ForUndelete marks the restore of a context as an undelete in a namespace, or as the dry run of one.
func ForUndelete(ctx context.Context, namespace string, dryRun bool) context.Context {
	heir := types.UID("undelete/" + namespace) // No real UID has a slash.
	return context.WithValue(ctx, undeleteKey{}, undelete{heir: heir, dryRun: dryRun, withheld: &atomic.Bool{}})
}

// LeaveNothing keeps an undelete from inheriting what is kept with this context from now on.
func LeaveNothing(ctx context.Context) {
	if restore, isUndelete := ctx.Value(undeleteKey{}).(undelete); isUndelete {
		restore.withheld.Store(true)
	}
}

// heirOf returns idleEntry.heir for a value that the restore of the context keeps.
func heirOf(ctx context.Context, value io.Closer) types.UID {
	restore, _ := ctx.Value(undeleteKey{}).(undelete)
	if !restore.dryRun || restore.withheld.Load() {
		return ""
	}
	if inheritable, ok := value.(Inheritable); ok && inheritable.CanBeInherited() {
		return restore.heir
	}
	return ""
}

// handOver gives the entries of a dry run to their heir. The dry run gets the heir's previous entries in exchange, so
// that Forget closes them.
func (q *Queue) handOver(job types.UID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, kind := range []idleKind{idleKeys, idleExcerpt} {
		own := idleKey{restore: job, kind: kind}
		entry := q.idle[own]
		if entry == nil || entry.heir == "" {
			continue
		}

		inherited := idleKey{restore: entry.heir, kind: kind}
		delete(q.idle, own)
		if previous := q.idle[inherited]; previous != nil {
			q.idle[own] = previous
		}
		entry.heir = ""
		q.idle[inherited] = entry
	}
}

// takeIdleOrInherited is takeIdle, but an undelete that has kept nothing gets what the last dry run has left.
func (q *Queue) takeIdleOrInherited(ctx context.Context, kind idleKind) io.Closer {
	if own := q.takeIdle(ctx, kind); own != nil {
		return own
	}
	restore, isUndelete := ctx.Value(undeleteKey{}).(undelete)
	if !isUndelete || restore.dryRun {
		return nil
	}
	return q.takeIdle(ForRestore(ctx, restore.heir), kind)
}
