package scratch

import (
	"context"
	"errors"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Borrow opens a workspace for a task of low priority. It fails instead of waiting for a slot or for space. The
// returned context is cancelled when a call of Open has to wait, and the borrower must then close its workspace.
//
// Deprecated: Use Open. Callers that need priorities between tasks must queue the tasks themselves, and call Open when
// a task is next.
func (f *Folder) Borrow(ctx context.Context, need int64) (context.Context, *Workspace, error) {
	ctx, cancel := context.WithCancel(ctx)
	w, _, err := f.tryOpen(need, &cancel)
	if err == nil {
		return ctx, w, nil
	}

	cancel()
	if errors.Is(err, errNoSlot) {
		err = fault.Transientf(backupsv1alpha1.ReasonWaitingForSlot, "the scratch directory is in use")
	}
	return nil, nil, err
}

// BorrowSpare is Borrow followed by Detach.
//
// Deprecated: Use Open.
func (f *Folder) BorrowSpare(ctx context.Context, need int64) (context.Context, *Workspace, error) {
	ctx, w, err := f.Borrow(ctx, need)
	if err == nil {
		w.Detach()
	}
	return ctx, w, err
}

// Detach releases the slot of a borrowed workspace. From then on, its context is cancelled only if Open has to wait for
// space.
//
// Deprecated: Use Keep, or a Folder with more slots.
func (w *Workspace) Detach() {
	w.folder.releaseAndWake(func() {
		borrowed := w.cancel != nil
		if borrowed {
			w.active = false
		}
	})
}

// InTurns calls the function do once, with lost set to false.
//
// Deprecated: Downloads are no longer interrupted. Call the function directly.
func (w *Workspace) InTurns(ctx context.Context, do func(ctx context.Context, lost bool) error) error {
	return do(ctx, false)
}

// cancelBorrowers makes way for a call of Open that has to wait. The error lack says why it waits. If Open lacks space,
// all borrowed workspaces are cancelled. Otherwise only those that hold a slot are. The caller holds the lock.
func (f *Folder) cancelBorrowers(lack error) {
	lacksSpace := errors.Is(lack, errInUse)
	for w := range f.open {
		borrowed := w.cancel != nil
		inTheWay := w.active || lacksSpace
		if borrowed && inTheWay {
			(*w.cancel)()
		}
	}
}
