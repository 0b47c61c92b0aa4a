package keyspace

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// A snapshot yields the same keys in the same order as the server, whether or not they fit into memory.
func TestSnapshotMatchesServer(t *testing.T) {
	ctx := t.Context()
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	lease, err := s.Grant(ctx, 3600)
	require.NoError(t, err)
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 6000 {
		key := fmt.Sprintf("/%s/kind/%d", []string{"a", "ab", "b"}[random.IntN(3)], random.IntN(2000))
		switch random.IntN(5) {
		case 0:
			_, err = s.Delete(ctx, key)
		case 1:
			_, err = s.Put(ctx, key, fmt.Sprint("leased ", i), clientv3.WithLease(lease.ID))
		default:
			_, err = s.Put(ctx, key, strings.Repeat(fmt.Sprint(i), random.IntN(300)))
		}
		require.NoError(t, err)
	}
	path := snapshots.Of(t, s)
	for _, prefix := range []string{"", "/a/", "/none/"} {
		get := []clientv3.OpOption{clientv3.WithPrefix()}
		if prefix == "" {
			get = []clientv3.OpOption{clientv3.WithFromKey()}
		}
		want, err := s.Get(ctx, prefix+"\x00"[:len("\x00")-min(len(prefix), 1)], get...)
		require.NoError(t, err)
		snapshot, err := Open(ctx, path, Options{Prefix: prefix})
		require.NoError(t, err)
		require.Equal(t, len(want.Kvs), snapshot.Keys)
		n := 0
		for e, err := range snapshot.Range(nil, nil) {
			require.NoError(t, err)
			kv := want.Kvs[n]
			value, err := e.Value()
			require.NoError(t, err)
			require.Equal(t, string(kv.Key), string(e.Key))
			require.Equal(t, string(kv.Value), string(value))
			require.Equal(t, []any{kv.ModRevision, kv.Lease != 0, n}, []any{e.Revision, e.Leased, e.Number})
			n++
		}
		require.Equal(t, snapshot.Keys, n)
		if n > indexInterval {
			from := want.Kvs[indexInterval+7]
			for e, err := range snapshot.Range(append(from.Key, 0), want.Kvs[indexInterval+9].Key) {
				require.NoError(t, err)
				require.Equal(t, string(want.Kvs[indexInterval+8].Key), string(e.Key))
				require.Equal(t, indexInterval+8, e.Number)
				n++
			}
			require.Equal(t, snapshot.Keys+1, n)
		}
		require.NoError(t, snapshot.Close())
	}
	inMemory := sorted(t, path, sorterLimit)
	spilled := sorted(t, path, 10_000)
	require.NotEmpty(t, inMemory)
	require.Equal(t, inMemory, spilled)
}

func sorted(t *testing.T, path string, limit int) (rows []row) {
	t.Helper()
	b := &sorter{dir: t.TempDir(), limit: limit, last: map[string]row{}}
	defer b.close()
	require.NoError(t, database.Revisions(t.Context(), path, 0, b.add))
	require.Equal(t, limit < sorterLimit, len(b.runs) > 3)
	require.NoError(t, b.merged(func(r row) error { rows = append(rows, r); return nil }))
	return rows
}

func entries(all ...string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for _, one := range all {
			key, value, _ := strings.Cut(one, "=")
			e := Entry{Key: []byte(key), Leased: strings.HasPrefix(value, "leased"), Value: func() ([]byte, error) { return []byte(value), nil }}
			if !yield(e, nil) {
				return
			}
		}
	}
}

func TestCompare(t *testing.T) {
	then := entries("a=1", "b=1", "c=leased", "d=leased", "e=1", "h=1")
	now := entries("b=2", "c=1", "e=1", "f=1", "g=leased")
	var got []string
	for c, err := range Compare(then, now, SameValue) {
		require.NoError(t, err)
		got = append(got, fmt.Sprint(string(c.Key), c.Verdict))
	}
	require.Equal(t, []string{fmt.Sprint("a", Appears), fmt.Sprint("b", Changes), fmt.Sprint("f", Vanishes), fmt.Sprint("h", Appears)}, got)
	for _, err := range Compare(then, now, SameValue) {
		require.NoError(t, err)
		break // the caller may stop early
	}
	for _, err := range Compare(then, entries(), SameValue) {
		require.NoError(t, err)
		got = got[1:]
	}
	require.Empty(t, got, "c and d have leases")
}

func TestFolderOfIsTheInverseOfPlaceOf(t *testing.T) {
	for _, folder := range []string{"pods/", "minions/", "ingress/", "services/specs/", "cilium.io/ciliumnodes/"} {
		require.Equal(t, folder, FolderOf(PlaceOf([]byte(folder+"ns/a")).Resource))
	}
}

func TestPlaceOf(t *testing.T) {
	for key, want := range map[string]Place{
		"pods/ns/a":                         {"pods", "ns"},
		"minions/a":                         {"nodes", ""},
		"services/specs/ns/a":               {"services", "ns"},
		"services/endpoints/ns/a":           {"endpoints", "ns"},
		"cilium.io/ciliumnodes/a":           {"ciliumnodes.cilium.io", ""},
		"cert-manager.io/certificates/ns/a": {"certificates.cert-manager.io", "ns"},
		"apiextensions.k8s.io/customresourcedefinitions/x.y.z": {"customresourcedefinitions.apiextensions.k8s.io", ""},
		"ranges/serviceips": {"ranges", ""},
		"compact_rev_key":   {"compact_rev_key", ""},
		"":                  {},
	} {
		require.Equal(t, want, PlaceOf([]byte(key)), key)
	}
	require.True(t, OfServers([]byte("leases/kube-system/kube-controller-manager")))
	require.True(t, OfServers([]byte("masterleases/10.0.0.1")))
	require.False(t, OfServers([]byte("leasesmore/a")))
}
