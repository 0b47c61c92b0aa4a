package etcd

import (
	"context"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestWrittenSinceReportsClientWritesButNotLeaseExpiry(t *testing.T) {
	c, target := serve(t, filepath.Join(t.TempDir(), "data"))
	changes, err := NetDialer{}.DialHistory(target)
	require.NoError(t, err)
	defer func() { _ = changes.Close() }()
	since := func(revision int64) int64 {
		bounded, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		at, err := changes.WrittenSince(bounded, Baseline{Revision: revision})
		require.NoError(t, err)
		return at
	}
	_, err = c.Put(t.Context(), "/kept", "v")
	require.NoError(t, err)
	lease, err := c.Grant(t.Context(), 60)
	require.NoError(t, err)
	put, err := c.Put(t.Context(), "/leased", "v", clientv3.WithLease(lease.ID))
	require.NoError(t, err)
	require.Zero(t, since(put.Header.Revision))
	require.Equal(t, put.Header.Revision, since(put.Header.Revision-1))
	gone, err := c.Revoke(t.Context(), lease.ID)
	require.NoError(t, err)
	require.Greater(t, gone.Header.Revision, put.Header.Revision)
	require.Zero(t, since(put.Header.Revision))
	deleted, err := c.Delete(t.Context(), "/kept")
	require.NoError(t, err)
	require.Equal(t, deleted.Header.Revision, since(put.Header.Revision))
	_, err = c.Compact(t.Context(), deleted.Header.Revision)
	require.NoError(t, err)
	_, err = changes.WrittenSince(t.Context(), Baseline{Revision: put.Header.Revision - 1})
	require.ErrorIs(t, err, ErrCompacted)
	require.Zero(t, since(deleted.Header.Revision))
}

func TestCompactionIsNotMistakenForAWrite(t *testing.T) {
	ctx := t.Context()
	c, target := serve(t, filepath.Join(t.TempDir(), "data"))
	changes, err := NetDialer{}.DialHistory(target)
	require.NoError(t, err)
	defer func() { _ = changes.Close() }()
	must := func(_ any, err error) { require.NoError(t, err) }
	revision := func() int64 {
		r, err := c.Get(ctx, "/kept")
		require.NoError(t, err)
		return r.Header.Revision
	}
	for _, step := range []struct {
		name    string
		do      func()
		written bool
	}{
		{"only leases expire", func() {}, false},
		{"a key is changed", func() { must(c.Put(ctx, "/kept", "other")) }, true},
		{"a key is deleted", func() { must(c.Delete(ctx, "/kept")) }, true},
	} {
		for _, expiring := range []int{1, 3} {
			must(c.Put(ctx, "/kept", "v"))
			var leases []clientv3.LeaseID
			for i := range expiring {
				lease, err := c.Grant(ctx, 600)
				require.NoError(t, err)
				must(c.Put(ctx, "/events/"+strconv.Itoa(i), "v", clientv3.WithLease(lease.ID)))
				leases = append(leases, lease.ID)
			}
			since := Baseline{Revision: revision(), UnleasedKeys: new(int64(1))}
			step.do()
			for _, lease := range leases {
				must(c.Revoke(ctx, lease))
			}
			must(c.Compact(ctx, revision(), clientv3.WithCompactPhysical()))
			at, err := changes.WrittenSince(ctx, since)
			require.NoError(t, err, step.name)
			require.Equal(t, step.written, at > 0, step.name)
		}
	}
}

func TestWrittenSinceDoesNotLoadALargeHistory(t *testing.T) {
	c, target := serve(t, filepath.Join(t.TempDir(), "data"))
	changes, err := NetDialer{}.DialHistory(target)
	require.NoError(t, err)
	defer func() { _ = changes.Close() }()
	for range pageBytes>>20 + 1 {
		_, err := c.Put(t.Context(), "/large", strings.Repeat("x", 1<<20))
		require.NoError(t, err)
	}
	_, err = changes.WrittenSince(t.Context(), Baseline{Revision: 1})
	require.ErrorIs(t, err, ErrCompacted)
	at, err := changes.WrittenSince(t.Context(), Baseline{Revision: 1, UnleasedKeys: new(int64(0))})
	require.NoError(t, err)
	require.Positive(t, at)
}
