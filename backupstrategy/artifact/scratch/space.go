package scratch

import (
	"context"
	"errors"
	"fmt"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// errInUse means that a workspace would fit if others were closed.
var errInUse = errors.New("the space is temporarily in use")

// SnapshotName is the file that a workspace downloads to.
const SnapshotName = "snapshot.db"

// Check returns a terminal error if a workspace of this size cannot be opened, however long it waits.
func (f *Folder) Check(need int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.ensureSpaceForNew(need); !errors.Is(err, errInUse) {
		return err
	}
	return nil
}

// ensureSpaceForNew is ensureSpace for a workspace that is not open yet, and so has no files.
func (f *Folder) ensureSpaceForNew(need int64) error { return f.ensureSpace(nil, 0, need) }

// ensureSpace checks that a workspace can grow by need bytes, beyond the used bytes that it has written. The workspace
// must fit both alone and together with all others. The error wraps errInUse if waiting can help. The workspace is nil
// if it is not open yet. The caller holds the lock.
func (f *Folder) ensureSpace(w *Workspace, used, need int64) error {
	if f.limit > 0 && used+need > f.limit {
		return fault.Terminalf(backupsv1alpha1.ReasonScratchTooSmall,
			"%d bytes of scratch space are needed in addition to the %d in use, and the limit is %d: "+
				"raise the limit and, if necessary, enlarge the volume", need, used, f.limit)
	}

	free, err := freeBytes(f.dir)
	if err != nil {
		return Failed(err)
	}

	written, reserved, err := f.usageOfOthers(w)
	if err != nil {
		return Failed(err)
	}

	fitsVolume := need+reserved+reserveBytes <= free
	fitsLimit := f.limit == 0 || written+reserved+used+need <= f.limit
	if fitsVolume && fitsLimit {
		return nil
	}

	fitsWithoutOthers := need+reserveBytes <= free+written
	if fitsWithoutOthers {
		return fault.Transientf(backupsv1alpha1.ReasonScratchTooSmall,
			"%d bytes of scratch space are needed, and other tasks use %d: %w",
			need, written+reserved, errInUse)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonScratchTooSmall,
		"%d bytes of scratch space are needed in addition to a reserve of %d, and %d are free in %s: "+
			"enlarge the volume",
		need, int64(reserveBytes), free+written, f.dir)
}

// usageOfOthers returns the size of the other workspaces, and how much they may still grow.
func (f *Folder) usageOfOthers(self *Workspace) (written, reserved int64, _ error) {
	for w := range f.open {
		if w == self {
			continue
		}
		used, err := dirSize(w.Dir)
		if err != nil {
			return 0, 0, err
		}
		written += used
		reserved += max(w.need-used, 0)
	}
	return written, reserved, nil
}

// Keep releases the slot and the reserved space, but keeps the files. The caller can still read them, for example to
// upload them.
func (w *Workspace) Keep() {
	w.folder.releaseAndWake(func() {
		w.active = false
		w.need = 0
	})
}

// releaseAndWake calls the function release under the lock, to give up a slot or space. It then wakes up the callers of
// Open that are waiting.
func (f *Folder) releaseAndWake(release func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	release()
	close(f.changed)
	f.changed = make(chan struct{})
}

type waitingKey struct{}

// OnWaiting returns a context that calls notify when a task starts to wait for other tasks, and again when it stops
// waiting. The caller can then exclude that time from a deadline.
func OnWaiting(ctx context.Context, notify func(waits bool)) context.Context {
	return context.WithValue(ctx, waitingKey{}, notify)
}

// Await waits until ready is closed, and reports the wait to the callback of OnWaiting.
func Await(ctx context.Context, ready <-chan struct{}) error {
	select {
	case <-ready:
		return nil
	default:
	}
	if notify, ok := ctx.Value(waitingKey{}).(func(bool)); ok {
		notify(true)
		defer notify(false)
	}

	select {
	case <-ready:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for other work on snapshots: %w", ctx.Err())
	}
}
