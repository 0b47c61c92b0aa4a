package main

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestDiffPrintsWhatDiffers(t *testing.T) {
	ctx := t.Context()
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	put := func(key, value string, options ...clientv3.OpOption) {
		_, err := s.Put(ctx, key, value, options...)
		require.NoError(t, err)
	}
	lease, err := s.Grant(ctx, 3600)
	require.NoError(t, err)
	for _, key := range []string{"/a/pods/ns/1", "/a/pods/ns/2", "/a/minions/n", "/ab/secrets/ns/1", "/a/leases/ns/1"} {
		put(key, "then")
	}
	then := snapshots.Of(t, s)
	put("/a/pods/ns/1", "now")
	put("/a/pods/ns/3", "now")
	put("/a/leases/ns/1", "now")
	put("/a/events/ns/1", "now", clientv3.WithLease(lease.ID))
	put("/ab/odd\x1b[1m/ns/1", "now")
	_, err = s.Delete(ctx, "/a/minions/n")
	require.NoError(t, err)
	now := snapshots.Of(t, s)

	print := func(args ...string) (rows []string) {
		var out bytes.Buffer
		require.NoError(t, run(ctx, append([]string{"diff"}, args...), &out))
		for line := range strings.SplitSeq(strings.TrimSpace(out.String()), "\n") {
			rows = append(rows, strings.Join(strings.Fields(line), " "))
		}
		return rows
	}
	require.Equal(t, []string{
		"PREFIX RESOURCE NAMESPACE VANISH APPEAR CHANGE",
		"/a/ nodes - 0 1 0", "/a/ pods ns 1 0 1", `/ab/ odd\x1b[1m ns 1 0 0`, "- all - 2 1 1",
	}, print(now, then))
	require.Equal(t, []string{"PREFIX RESOURCE NAMESPACE VANISH APPEAR CHANGE", "/a/ nodes - 1 0 0", "/a/ pods ns 0 1 1", "- all - 1 1 1"},
		print("--prefix", "/a/", then, now))

	for _, args := range [][]string{{"diff"}, {"diff", now}, {"diff", "--checksum", "x", now, then}} {
		require.ErrorContains(t, run(ctx, args, &bytes.Buffer{}), "usage:")
	}
	require.ErrorIs(t, run(ctx, []string{"diff", "--prefix", "/a", now, then}, &bytes.Buffer{}), errPrefix)
	require.Error(t, run(ctx, []string{"diff", now, filepath.Join(t.TempDir(), "none")}, &bytes.Buffer{}))
}
