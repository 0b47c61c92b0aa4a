package scratch

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

func TestOpenPreemptsBorrower(t *testing.T) {
	s, err := New(t.TempDir(), 100, 1)
	require.NoError(t, err)
	ctx, lent, err := s.Borrow(t.Context(), 10)
	require.NoError(t, err)
	context.AfterFunc(ctx, func() { _ = lent.Close() })
	_, _, err = s.Borrow(t.Context(), 10)
	require.Equal(t, "WaitingForSlot", fault.ReasonOf(err, ""))
	require.NoError(t, ctx.Err())

	w, err := s.Open(t.Context(), 10)
	require.NoError(t, err)
	require.Error(t, ctx.Err())
	require.NoError(t, w.Close())
	_, _, err = s.Borrow(t.Context(), 101)
	require.ErrorContains(t, err, "the limit is 100")
}

func TestDetachedWorkspaceGivesWayOnlyForSpace(t *testing.T) {
	s, err := New(t.TempDir(), 100, 1)
	require.NoError(t, err)
	upload, detached, err := s.BorrowSpare(t.Context(), 60)
	require.NoError(t, err)
	context.AfterFunc(upload, func() { _ = detached.Close() })
	_, _, err = s.BorrowSpare(t.Context(), 41)
	require.ErrorIs(t, err, errInUse)

	for _, need := range []int64{40, 41} {
		require.NoError(t, upload.Err())
		w, err := s.Open(t.Context(), need)
		require.NoError(t, err)
		require.NoError(t, w.Close())
	}
	require.Error(t, upload.Err())
}
