package scratch

import (
	"context"
	"errors"
	"os"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// errSpaceInUse means that a workspace would fit if other workspaces were closed.
var errSpaceInUse = errors.New("the space is temporarily in use")

// SnapshotName is the file that a workspace downloads to. It is truncated if the download is paused and its space is needed.
const SnapshotName = "snapshot.db"

// phase is the state of a workspace. Only a working one holds a slot.
type phase int

const (
	working  phase = iota
	paused         // a download that waits for a slot; working ones may take its space
	detached       // like working, but without a slot
	readOnly       // files are still read, but no longer written
	closed
)

// activate waits for a slot and for enough space. While space is short, it yields the slot to the next workspace, which may need less.
func (s *Folder) activate(ctx context.Context, w *Workspace) error {
	for {
		if err := s.slots.acquire(ctx); err != nil {
			return err
		}
		changed, err := s.tryActivate(w)
		if err == nil {
			return nil
		}
		s.slots.release()
		if !errors.Is(err, errSpaceInUse) {
			return err
		}
		if err := await(ctx, changed); err != nil {
			return err
		}
	}
}

func (s *Folder) tryActivate(w *Workspace) (changed <-chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	used, err := dirSize(w.Dir)
	if err != nil {
		return nil, Failed(err)
	}
	if err := s.ensureSpace(w, used, max(w.need-used, 0)); err != nil {
		return s.changed, err
	}
	w.phase = working
	return nil, nil
}

// checkLimit checks a single workspace against the limit.
func (s *Folder) checkLimit(used, need int64) error {
	if s.limit > 0 && used+need > s.limit {
		return fault.Terminalf(backupsv1alpha1.ReasonScratchTooSmall,
			"%d bytes of scratch space are needed in addition to the %d in use, and the limit is %d: "+
				"raise the limit and, if necessary, enlarge the volume", need, used, s.limit)
	}
	return nil
}

// ensureSpace checks that a workspace fits, alone and with all others. It truncates paused downloads if necessary, largest first.
func (s *Folder) ensureSpace(w *Workspace, used, need int64) error {
	if err := s.checkLimit(used, need); err != nil {
		return err
	}
	for {
		free, err := freeBytes(s.dir)
		if err != nil {
			return Failed(err)
		}
		others, err := s.usageOfOthers(w)
		if err != nil {
			return Failed(err)
		}
		switch {
		case s.fits(others, free, used, need):
			return nil
		case others.largest != nil:
			if err := os.Truncate(others.largest.Path(SnapshotName), 0); err != nil {
				return Failed(err)
			}
			others.largest.truncated = true
		case others.bytes+others.growth > 0:
			s.preemptDetached(w)
			return fault.Transientf(backupsv1alpha1.ReasonScratchTooSmall, "%d bytes of scratch space are needed, and other restores use %d: %w",
				need, others.bytes+others.growth, errSpaceInUse)
		default:
			return fault.Terminalf(backupsv1alpha1.ReasonScratchTooSmall,
				"%d bytes of scratch space are needed in addition to a reserve of %d, and %d are free in %s: enlarge the volume",
				need, int64(reserveBytes), free, s.dir)
		}
	}
}

func (s *Folder) fits(others usage, free, used, need int64) bool {
	return need+others.growth+reserveBytes <= free && (s.limit == 0 || others.bytes+others.growth+used+need <= s.limit)
}

// usage is the space used by the other workspaces.
type usage struct {
	bytes   int64      // currently used
	growth  int64      // that working ones may still write
	largest *Workspace // the largest paused download, or nil
}

func (s *Folder) usageOfOthers(self *Workspace) (n usage, err error) {
	var largestSize int64
	for w := range s.open {
		if w == self {
			continue
		}
		used, err := dirSize(w.Dir)
		if err != nil {
			return n, err
		}
		n.bytes += used
		switch {
		case w.phase == working, w.phase == detached:
			n.growth += max(w.need-used, 0)
		case w.phase == paused && used > largestSize:
			largestSize, n.largest = used, w
		}
	}
	return n, nil
}

// setPhase releases the workspace's slot and notifies those that wait for space.
func (s *Folder) setPhase(w *Workspace, to phase) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.phase == working {
		s.slots.release()
	}
	if w.phase = to; to == closed {
		delete(s.open, w)
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// Keep releases the slot while the files are still read, for example by an upload. Nothing may be written to the workspace afterwards.
func (w *Workspace) Keep() { w.scratch.setPhase(w, readOnly) }

// InTurns runs a download in time slices, so that a slow one does not block others. It calls do again after each preemption, with lost set
// if the partial file was truncated. That also doubles the slice, so two large downloads that do not fit together still finish.
func (w *Workspace) InTurns(ctx context.Context, do func(ctx context.Context, lost bool) error) error {
	lost, minimum := false, timeSlice
	for {
		sliceCtx, end := w.scratch.slots.slice(ctx, minimum)
		err := do(sliceCtx, lost)
		preempted := errors.Is(err, context.Canceled) && errors.Is(context.Cause(sliceCtx), errSliceEnded)
		end(nil)
		if !preempted || ctx.Err() != nil {
			return err
		}
		w.scratch.setPhase(w, paused)
		if err := w.scratch.activate(ctx, w); err != nil {
			return err
		}
		if lost = w.truncated; lost {
			minimum *= 2
		}
		w.truncated = false
	}
}
