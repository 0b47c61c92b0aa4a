package keysync

import (
	"context"
	"iter"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestARestoreNamesFiveOfTheObjectsThatItDeletes(t *testing.T) {
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	putAll(t, s, "{}", "/a/configmaps/shop/old", "/a/secrets/shop/old")
	snapshot := open(t, s)
	putAll(t, s, "{}",
		"/a/configmaps/shop/good\n", "/a/example.com/widgets/w", "/a/services/specs/shop/web", "/a/leases/ns/leader",
		"/a/pods/shop/1", "/a/pods/shop/2", "/a/pods/shop/3", "/neighbour/configmaps/shop/private")
	live := func(kubernetesRoots ...string) []string {
		syncer := New(dial(t, s), snapshot, "/a/")
		syncer.findControlPlanes(kubernetesRoots)
		diff, err := syncer.Compare(t.Context())
		require.NoError(t, err)
		return scopeOf(diff, limits{}).DeletedNames
	}

	want := []string{`configmaps/shop/good\n`, "widgets.example.com/w", "services/shop/web", "pods/shop/1", "pods/shop/2"}
	require.Equal(t, want, live("a", "neighbour"))
	require.Empty(t, live("neighbour"), "the key of another program may be a secret")

	pass := &ReplacePass{Count: func([]byte) {}}
	inSnapshot := func(_ context.Context, from, to []byte) iter.Seq2[keyspace.Entry, error] {
		return snapshot.Range(from, to)
	}
	_, _, err := pass.Inspect(t.Context(), inSnapshot, dial(t, s), []string{"a"}, false)
	require.NoError(t, err)
	for i := range want {
		want[i] = "/a/" + want[i]
	}
	require.Equal(t, want, pass.DeletedNames())
}
