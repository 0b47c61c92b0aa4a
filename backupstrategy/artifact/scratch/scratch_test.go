package scratch

import (
	"context"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

func TestScratch(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "scratch")
	s, err := New(dir, 1<<20, 1)
	require.NoError(t, err)
	w, err := s.Open(t.Context(), 1<<20)
	require.NoError(t, err)
	requireWaits(t, s)

	other, err := New(dir, 0, 2)
	require.NoError(t, err)
	require.DirExists(t, w.Dir, "another process's workspace stays while it is in use")
	_, err = other.Open(t.Context(), 1<<60)
	require.Equal(t, backupsv1alpha1.ReasonScratchTooSmall, fault.ReasonOf(err, ""))
	require.ErrorContains(t, err, "1152921504606846976")

	require.NoError(t, w.Close())
	require.NoError(t, w.Close())
	require.NoDirExists(t, w.Dir)
	w, err = s.Open(t.Context(), 0)
	require.NoError(t, err, "the slot is free again")
	_, err = s.Open(t.Context(), 1<<20+1)
	require.ErrorContains(t, err, "the limit is 1048576")
	require.NoError(t, w.Close())

	left := filepath.Join(dir, "artifact-dead")
	require.NoError(t, os.MkdirAll(left, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(left, lockName), nil, 0o600))
	foreign := filepath.Join(dir, "unrelated")
	require.NoError(t, os.MkdirAll(foreign, 0o700))
	_, err = New(dir, 0, 1)
	require.NoError(t, err)
	require.NoDirExists(t, left, "a dead process's workspace is removed")
	require.DirExists(t, foreign)

	blocked := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(blocked, nil, 0o600))
	_, err = New(filepath.Join(blocked, "x"), 0, 1)
	require.Equal(t, backupsv1alpha1.ReasonScratchUnusable, fault.ReasonOf(err, ""))
	require.Equal(t, backupsv1alpha1.ReasonScratchTooSmall,
		fault.ReasonOf(Failed(&os.PathError{Op: "write", Path: "x", Err: syscall.ENOSPC}), ""))
}

func requireWaits(t *testing.T, s *Folder) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := s.Open(ctx, 0)
	require.ErrorIs(t, err, context.DeadlineExceeded)
}
