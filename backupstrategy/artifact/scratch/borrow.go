package scratch

import (
	"context"
	"errors"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

var (
	errPreempted   = errors.New("a restore needs the scratch directory")
	errSpaceNeeded = errors.New("other work needs the scratch space")
)

// growthFactor is how many times its first request a restore may need later, for the staged copy and the test restore.
const growthFactor = 3

// loan tracks a workspace for background work.
type loan struct {
	cancel   context.CancelCauseFunc
	released chan struct{}
	detached bool
}

// Borrow opens a workspace for background work. It fails if the folder is in use, except by detached workspaces. As soon as another caller
// needs a workspace, the returned context is cancelled, and the borrower must close its workspace immediately.
func (s *Folder) Borrow(ctx context.Context, need int64) (context.Context, *Workspace, error) {
	ctx, end := context.WithCancelCause(ctx)
	l := &loan{cancel: end, released: make(chan struct{})}
	if !s.startLoan(l) {
		end(nil)
		return nil, nil, fault.Transientf(backupsv1alpha1.ReasonWaitingForSlot, "the scratch directory is in use")
	}
	w, err := s.newWorkspace(ctx, need, l)
	if err != nil {
		s.endLoan(l)
		return nil, nil, err
	}
	return ctx, w, nil
}

// BorrowSpare opens a detached workspace for work that can wait. Unlike Borrow, it fails instead of taking the space of other detached
// workspaces, whose work would start over and take it back.
func (s *Folder) BorrowSpare(ctx context.Context, need int64) (context.Context, *Workspace, error) {
	if err := s.checkLimit(0, need); err != nil {
		return nil, nil, err
	}
	s.mu.Lock()
	crowded := len(s.open) > 0 && !s.hasSpace(need)
	s.mu.Unlock()
	if crowded {
		return nil, nil, fault.Transientf(backupsv1alpha1.ReasonScratchTooSmall, "%d bytes of scratch space are needed: %w", need, errSpaceInUse)
	}
	ctx, w, err := s.Borrow(ctx, need)
	if err == nil {
		w.Detach()
	}
	return ctx, w, err
}

// Detach lets others borrow the folder while this borrowed workspace stays open, for work that waits for a slow peer. From then on,
// its context is cancelled only if others need its space.
func (w *Workspace) Detach() {
	s := w.scratch
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.loan == nil {
		return
	}
	if w.loan.detached = true; w.phase == working {
		w.phase = detached
		s.slots.release()
	}
}

func (s *Folder) startLoan(l *loan) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.open {
		if w.loan == nil {
			return false
		}
	}
	for other := range s.loans {
		if !other.detached {
			return false
		}
	}
	if s.opening > 0 {
		return false
	}
	s.loans[l] = struct{}{}
	return true
}

// endLoan releases a loan, unless that has happened, and wakes up the callers that wait for it.
func (s *Folder) endLoan(l *loan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, active := s.loans[l]; active {
		delete(s.loans, l)
		l.cancel(nil)
		close(l.released)
	}
}

// preemptDetached makes the detached borrowers free their space for another workspace. The caller holds the lock.
func (s *Folder) preemptDetached(w *Workspace) {
	for l := range s.loans {
		if l.detached && l != w.loan {
			l.cancel(errSpaceNeeded)
		}
	}
}

// hasSpace reports whether need bytes fit beside all open workspaces. The caller holds the lock.
func (s *Folder) hasSpace(need int64) bool {
	free, err := freeBytes(s.dir)
	if err != nil {
		return false
	}
	others, err := s.usageOfOthers(nil)
	return err == nil && s.fits(others, free, 0, need)
}

// reclaim preempts the borrowers, and blocks new loans until done is called. Detached borrowers continue if space is plentiful, or one
// tenant's restores could keep another's upload from ever finishing.
func (s *Folder) reclaim(ctx context.Context, need int64) (done func(), err error) {
	s.mu.Lock()
	s.opening++
	plentiful := s.hasSpace(need * growthFactor)
	var preempted []*loan
	for l := range s.loans {
		if l.detached && plentiful {
			continue
		}
		l.cancel(errPreempted)
		preempted = append(preempted, l)
	}
	s.mu.Unlock()
	done = func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.opening--
	}
	for _, l := range preempted {
		if err := await(ctx, l.released); err != nil {
			return done, err
		}
	}
	return done, nil
}
