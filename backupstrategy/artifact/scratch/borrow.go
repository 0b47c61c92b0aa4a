package scratch

import (
	"context"
	"errors"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

var errPreempted = errors.New("a restore needs the scratch folder")

// loan tracks the single workspace for background work.
type loan struct {
	cancel   context.CancelCauseFunc
	released chan struct{}
}

// Borrow opens a workspace for background work. It fails if the folder is in use. As soon as another caller needs a workspace, the returned
// context is cancelled, and the borrower must close its workspace immediately.
func (s *Folder) Borrow(ctx context.Context, need int64) (context.Context, *Workspace, error) {
	ctx, end := context.WithCancelCause(ctx)
	l := &loan{cancel: end, released: make(chan struct{})}
	if !s.startLoan(l) {
		end(nil)
		return nil, nil, fault.Transientf(backupsv1alpha1.ReasonWaitingForSlot, "the scratch folder is in use")
	}
	w, err := s.newWorkspace(ctx, need)
	if err != nil {
		s.endLoan(l)
		return nil, nil, err
	}
	w.loan = l
	return ctx, w, nil
}

func (s *Folder) startLoan(l *loan) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lent != nil || s.opening > 0 || len(s.open) > 0 {
		return false
	}
	s.lent = l
	return true
}

// endLoan releases a loan and wakes up the callers that wait for it.
func (s *Folder) endLoan(l *loan) {
	s.mu.Lock()
	s.lent = nil
	s.mu.Unlock()
	l.cancel(nil)
	close(l.released)
}

// reclaim preempts the borrower, and blocks new loans until done is called.
func (s *Folder) reclaim(ctx context.Context) (done func(), err error) {
	s.mu.Lock()
	s.opening++
	l := s.lent
	s.mu.Unlock()
	done = func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.opening--
	}
	if l == nil {
		return done, nil
	}
	l.cancel(errPreempted)
	return done, await(ctx, l.released)
}
