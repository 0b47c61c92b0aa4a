package database

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestOnlyLiveKeysCountForEncryptionNodesAndLeases(t *testing.T) {
	ctx := t.Context()
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	lease, err := s.Grant(ctx, 3600)
	require.NoError(t, err)
	put := func(key, value string, options ...clientv3.OpOption) {
		_, err := s.Put(ctx, key, value, options...)
		require.NoError(t, err)
	}
	put("/a/secrets/ns/1", "k8s:enc:aescbc:v1:rotated:\x00:x")
	put("/a/secrets/ns/1", "k8s:enc:aescbc:v1:new:\x00:x")
	put("/a/secrets/ns/2", "k8s\x00plain")
	put("/a/configmaps/ns/1", "k8s:enc:kms:v2:cloud:x")
	put("/a/events/ns/1", "x", clientv3.WithLease(lease.ID))
	put("/a/events/ns/2", "x", clientv3.WithLease(lease.ID))
	put("/a/events/ns/2", "no longer leased")
	for _, key := range []string{"/a/minions/stays", "/a/minions/left", "/a/minions/rejoined", "/gone/pods/ns/1", "/app/config/x"} {
		put(key, "x")
	}
	for _, key := range []string{"/a/minions/rejoined", "/gone/pods/ns/1"} {
		_, err = s.Delete(ctx, key)
		require.NoError(t, err)
	}
	path := snapshots.Of(t, s)
	for _, limit := range []int{counterLimit, 0} {
		r := newReport(t.TempDir())
		r.keys.limit = limit
		f, size := openDB(t, path)
		_, err = walk(ctx, f, size, r.addEntry)
		require.NoError(t, err)
		facts, err := r.finish(func(yield func([]byte, error) bool) {
			for _, key := range []string{"/a/minions/stays", "/a/minions/rejoined", "/a/minions/joined"} {
				yield([]byte(key), nil)
			}
		})
		require.NoError(t, err)
		r.keys.close()
		require.Equal(t, []string{"a"}, facts.Kubernetes)
		require.Equal(t, map[string][]EncryptionKey{
			"a": {{Name: "aescbc:v1:new", Secrets: true}, {Name: Identity, Secrets: true}, {Name: "kms:v2:cloud"}},
		}, facts.Encryption)
		require.Equal(t, []string{"a/joined", "a/rejoined"}, facts.Difference.Vanish.Nodes)
		require.Equal(t, []string{"a/left"}, facts.Difference.Appear.Nodes)
		require.Equal(t, int64(1), facts.LeasedKeys)
		require.Equal(t, facts.Keys.Keys-1, facts.Difference.Appear.Keys, "the leased key appears, too")
	}
}

func TestLongKeyNamesAreNotKept(t *testing.T) {
	r := newReport(t.TempDir())
	long := strings.Repeat("x", 100_000)
	for _, key := range []string{"/" + long + "/pods/a", "/a/" + long + "/b"} {
		require.NoError(t, r.keys.put([]byte(key), keyState{prefix: r.prefixes.number([]byte(key))}))
	}
	facts, err := r.finish(nil)
	require.NoError(t, err)
	require.Zero(t, len(facts.Prefixes))
	require.Equal(t, map[string]int64{"a": 1}, facts.Roots)
	require.Equal(t, int64(2), facts.Rest.Keys)
	require.False(t, facts.MoreRoots)
}

func TestTheNameOfAnAESCBCKeyMayHaveColons(t *testing.T) {
	// Ciphertext can have any bytes. This is an initialization vector and one block.
	ciphertext := strings.Repeat("a:", 16)

	for _, name := range []string{"aescbc:v1:key-2026-01-02T10:20:30Z", "aescbc:v1:key", "secretbox:v1:key"} {
		require.Equal(t, name, EncryptionKeyOf([]byte("k8s:enc:"+name+":"+ciphertext)))
	}
}
