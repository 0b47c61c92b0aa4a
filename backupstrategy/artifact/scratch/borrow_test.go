package scratch

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A restore preempts background work, which can run again once the folder is free.
func TestOpenPreemptsBorrower(t *testing.T) {
	s, err := New(t.TempDir(), 0, 1)
	require.NoError(t, err)
	ctx, lent, err := s.Borrow(t.Context(), 10)
	require.NoError(t, err)
	_, _, err = s.Borrow(t.Context(), 10)
	require.Error(t, err, "one at a time")

	opened := make(chan *Workspace)
	go func() {
		w, err := s.Open(t.Context(), 10)
		if err != nil {
			t.Error(err)
		}
		opened <- w
	}()
	select {
	case <-ctx.Done():
	case <-time.After(time.Minute):
		t.Fatal("the borrower's context was not cancelled")
	}
	require.ErrorIs(t, context.Cause(ctx), errPreempted)
	select {
	case <-opened:
		t.Fatal("both are in the folder")
	case <-time.After(10 * time.Millisecond):
	}
	require.NoError(t, lent.Close())
	w := <-opened
	_, _, err = s.Borrow(t.Context(), 10)
	require.Error(t, err, "a restore is using the folder")
	require.NoError(t, w.Close())
	_, lent, err = s.Borrow(t.Context(), 10)
	require.NoError(t, err)
	require.NoError(t, lent.Close())
	_, _, err = s.Borrow(t.Context(), 1<<60)
	require.Error(t, err, "not enough space")
	_, lent, err = s.Borrow(t.Context(), 10)
	require.NoError(t, err, "a failed Borrow leaves no loan behind")
	require.NoError(t, lent.Close())
}

// A slow upload blocks no verification. It ends when a restore starts, or when its space is needed.
func TestDetachedWorkspaceGivesWay(t *testing.T) {
	s, err := New(t.TempDir(), 100, 1)
	require.NoError(t, err)
	detach := func() context.Context {
		ctx, w, err := s.Borrow(t.Context(), 60)
		require.NoError(t, err)
		w.Detach()
		context.AfterFunc(ctx, func() { _ = w.Close() })
		return ctx
	}
	upload := detach()
	_, small, err := s.Borrow(t.Context(), 40)
	require.NoError(t, err)
	require.NoError(t, small.Close())
	require.NoError(t, upload.Err())

	_, large, err := s.Borrow(t.Context(), 41)
	require.NoError(t, err)
	require.ErrorIs(t, context.Cause(upload), errSpaceNeeded)
	require.NoError(t, large.Close())

	upload = detach()
	restore, err := s.Open(t.Context(), 13)
	require.NoError(t, err)
	require.NoError(t, upload.Err(), "a small restore leaves the upload running")
	require.NoError(t, restore.Close())

	restore, err = s.Open(t.Context(), 14)
	require.NoError(t, err)
	require.ErrorIs(t, context.Cause(upload), errPreempted)
	require.NoError(t, restore.Close())
}

// The audit of a new base is due while its snapshot is uploaded to a mirror.
func TestSpareWorkspaceDoesNotEndAnUpload(t *testing.T) {
	s, err := New(t.TempDir(), 100, 1)
	require.NoError(t, err)
	upload, w, err := s.Borrow(t.Context(), 30)
	require.NoError(t, err)
	w.Detach()
	stop := context.AfterFunc(upload, func() { _ = w.Close() })

	_, _, err = s.BorrowSpare(t.Context(), 90)
	require.ErrorIs(t, err, errSpaceInUse)
	_, _, err = s.BorrowSpare(t.Context(), 101)
	require.ErrorContains(t, err, "the limit is 100", "it would never fit")
	_, beside, err := s.BorrowSpare(t.Context(), 70)
	require.NoError(t, err)
	require.NoError(t, beside.Close())
	require.True(t, stop(), "the upload was not cancelled")
	require.NoError(t, w.Close())

	_, audit, err := s.BorrowSpare(t.Context(), 90)
	require.NoError(t, err)
	_, verification, err := s.Borrow(t.Context(), 10)
	require.NoError(t, err, "it is detached")
	require.NoError(t, verification.Close())
	require.NoError(t, audit.Close())
}
