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
func (s *Folder) Check(need int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ensureSpace(nil, 0, need); !errors.Is(err, errInUse) {
		return err
	}
	return nil
}

// ensureSpace checks that a workspace fits, alone and with all others. The caller holds the lock.
func (s *Folder) ensureSpace(w *Workspace, used, need int64) error {
	if s.limit > 0 && used+need > s.limit {
		return fault.Terminalf(backupsv1alpha1.ReasonScratchTooSmall,
			"%d bytes of scratch space are needed in addition to the %d in use, and the limit is %d: "+
				"raise the limit and, if necessary, enlarge the volume", need, used, s.limit)
	}
	free, err := freeBytes(s.dir)
	if err != nil {
		return Failed(err)
	}
	written, reserved, err := s.usageOfOthers(w)
	switch {
	case err != nil:
		return Failed(err)
	case need+reserved+reserveBytes <= free && (s.limit == 0 || written+reserved+used+need <= s.limit):
		return nil
	case need+reserveBytes <= free+written:
		return fault.Transientf(backupsv1alpha1.ReasonScratchTooSmall, "%d bytes of scratch space are needed, and other tasks use %d: %w",
			need, written+reserved, errInUse)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonScratchTooSmall,
		"%d bytes of scratch space are needed in addition to a reserve of %d, and %d are free in %s: enlarge the volume",
		need, int64(reserveBytes), free+written, s.dir)
}

// usageOfOthers returns the size of the other workspaces, and how much they may still grow.
func (s *Folder) usageOfOthers(self *Workspace) (written, reserved int64, _ error) {
	for w := range s.open {
		if w == self {
			continue
		}
		used, err := dirSize(w.Dir)
		if err != nil {
			return 0, 0, err
		}
		written, reserved = written+used, reserved+max(w.need-used, 0)
	}
	return written, reserved, nil
}

// Keep releases the slot and the reserved space while the files are still read, for example by an upload.
func (w *Workspace) Keep() {
	w.scratch.change(func() { w.active, w.need = false, 0 })
}

// change wakes up the callers of Open after it has freed a slot or space.
func (s *Folder) change(free func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	free()
	close(s.changed)
	s.changed = make(chan struct{})
}

type waitingKey struct{}

// OnWaiting returns a context that calls notify when waiting for others starts and stops, so that a deadline can exclude that time.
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
