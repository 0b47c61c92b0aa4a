package keysync

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

const prefix = "/a/"

func dial(t testing.TB, s *etcdserver.Server) etcd.Space {
	t.Helper()
	host, port, err := net.SplitHostPort(s.Address)
	require.NoError(t, err)
	n, err := strconv.Atoi(port)
	require.NoError(t, err)
	space, err := etcd.NetDialer{}.DialSpace(etcd.Target{Host: host, Port: n})
	require.NoError(t, err)
	t.Cleanup(func() { _ = space.Close() })
	return space
}

func open(t *testing.T, s *etcdserver.Server) *keyspace.Snapshot { return openBelow(t, s, prefix) }

func openBelow(t *testing.T, s *etcdserver.Server, prefix string) *keyspace.Snapshot {
	t.Helper()
	snapshot, err := keyspace.Open(t.Context(), snapshots.Of(t, s), keyspace.Options{Prefix: prefix})
	require.NoError(t, err)
	t.Cleanup(func() { _ = snapshot.Close() })
	return snapshot
}

// all keys of a server with their values and the revisions that wrote them.
func all(t *testing.T, s *etcdserver.Server) (values map[string]string, revisions map[string]int64) {
	t.Helper()
	r, err := s.Get(t.Context(), "\x00", clientv3.WithFromKey())
	require.NoError(t, err)
	values, revisions = map[string]string{}, map[string]int64{}
	for _, kv := range r.Kvs {
		values[string(kv.Key)], revisions[string(kv.Key)] = string(kv.Value), kv.ModRevision
	}
	return values, revisions
}

var kinds = []string{"pods", "deployments", "persistentvolumes", "persistentvolumeclaims", "configmaps", "cilium.io/ciliumnodes", "zzz", "leases", "masterleases"}

// scramble makes a random change of a random key of all prefixes.
func scramble(ctx context.Context, s *etcdserver.Server, dice *rand.Rand, below string) (key string, err error) {
	key = fmt.Sprintf("%s%s/ns/%d", below, kinds[dice.IntN(len(kinds))], dice.IntN(60))
	if dice.IntN(3) == 0 {
		_, err = s.Delete(ctx, key)
		return key, err
	}
	_, err = s.Put(ctx, key, strings.Repeat(strconv.Itoa(dice.IntN(4)), dice.IntN(4000)))
	return key, err
}

// For random states A, in a snapshot, and B, which is live, and with writers in between, what nobody else wrote ends as in A, and nothing outside of the prefix is
// touched. A second run finds nothing to do.
func TestTheEndIsTheSnapshot(t *testing.T) {
	ctx := t.Context()
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	space := dial(t, s)
	for seed := range uint64(12) {
		dice := rand.New(rand.NewPCG(seed, 1))
		change := func(n int) {
			for range n {
				_, err := scramble(ctx, s, dice, []string{prefix, "/ab/", "/", "/a"}[dice.IntN(4)])
				require.NoError(t, err)
			}
		}
		change(400)
		then, _ := all(t, s)
		snapshot := open(t, s)
		change(dice.IntN(600))

		w := New(space, snapshot, prefix)
		found, err := w.Compare(ctx)
		require.NoError(t, err)
		change(dice.IntN(20)) // between the comparison and the writes
		before, revisions := all(t, s)

		// One writer goes on below the prefix while it is set back, and half of the rounds have none.
		written := map[string]bool{}
		var writer sync.WaitGroup
		stop := make(chan struct{})
		if seed%2 == 0 {
			writer.Go(func() {
				own := rand.New(rand.NewPCG(seed, 2))
				for {
					select {
					case <-stop:
						return
					default:
						key, err := scramble(ctx, s, own, prefix)
						if written[key] = true; err != nil {
							t.Error(err)
							return
						}
					}
				}
			})
		}
		done, err := w.Write(ctx, seed%3 == 0)
		close(stop)
		writer.Wait()
		require.NoError(t, err)
		after, now := all(t, s)

		want := maps.Clone(before)
		maps.DeleteFunc(want, func(key, _ string) bool { return strings.HasPrefix(key, prefix) && !ofServers(key) })
		for key, value := range then {
			if strings.HasPrefix(key, prefix) && !ofServers(key) {
				want[key] = value
			}
		}
		untouched := func(key string, _ string) bool { return written[key] }
		maps.DeleteFunc(want, untouched)
		maps.DeleteFunc(after, untouched)
		require.Equal(t, want, after, "seed %d", seed)
		for key, revision := range now {
			if !strings.HasPrefix(key, prefix) || (before[key] == want[key] && !written[key]) {
				require.Equal(t, revisions[key], revision, "seed %d: %s was written without need", seed, key)
			}
		}
		t.Logf("seed %d: found %+v, wrote %+v, %d keys by others", seed, found.Counts, done, len(written))

		again, err := New(space, snapshot, prefix).Write(ctx, false)
		require.NoError(t, err)
		require.LessOrEqual(t, again.Sum(), int64(len(written)))
		again, err = New(space, snapshot, prefix).Write(ctx, false)
		require.NoError(t, err)
		require.Zero(t, again, "a second run finds nothing")
		rest, err := New(space, snapshot, prefix).Compare(ctx)
		require.NoError(t, err)
		require.Zero(t, rest.Sum())
	}
}

func ofServers(key string) bool { return keyspace.OfServers([]byte(strings.TrimPrefix(key, prefix))) }

// Large values go through one after the other, and many small ones in few transactions.
func TestTransactionsAreBounded(t *testing.T) {
	ctx := t.Context()
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	for i := range 4 {
		_, err := s.Put(ctx, fmt.Sprintf("/a/secrets/ns/%d", i), strings.Repeat("x", 3<<19-300))
		require.NoError(t, err)
	}
	for i := range 1000 {
		_, err := s.Put(ctx, fmt.Sprintf("/a/configmaps/ns/%04d", i), "x")
		require.NoError(t, err)
	}
	snapshot := open(t, s)
	_, err := s.Delete(ctx, "/a/", clientv3.WithPrefix())
	require.NoError(t, err)
	before, err := s.Get(ctx, "x")
	require.NoError(t, err)
	done, err := New(dial(t, s), snapshot, prefix).Write(ctx, false)
	require.NoError(t, err)
	require.Equal(t, keyspace.Counts{Appear: 1004}, done)
	after, err := s.Get(ctx, "x")
	require.NoError(t, err)
	require.Equal(t, int64(8+4), after.Header.Revision-before.Header.Revision)
}

// All prefixes go back that the snapshot has. Who came later keeps what is there, and so do running servers.
func TestAllPrefixes(t *testing.T) {
	ctx := t.Context()
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	put := func(value string, keys ...string) {
		for _, key := range keys {
			_, err := s.Put(ctx, key, value)
			require.NoError(t, err)
		}
	}
	put("then", "/a/pods/ns/1", "/a/pods/ns/2", "/b/pods/ns/1", "/b/leases/ns/leader", "/b/masterleases/10.0.0.1", "/flat", "other")
	put("k8s:enc:aescbc:v1:one:x", "/a/secrets/ns/1")
	snapshot := openBelow(t, s, checkpoint.WholePrefix)
	_, err := s.Delete(ctx, "/a/pods/ns/1")
	require.NoError(t, err)
	put("k8s:enc:aescbc:v1:two:x", "/a/secrets/ns/1")
	put("k8s:enc:aescbc:v1:one:x", "/b/secrets/ns/1")
	put("now", "/b/pods/ns/1", "/b/pods/ns/2", "/b/leases/ns/leader", "/b/masterleases/10.0.0.1", "/c/pods/ns/1", "/c/masterleases/10.0.0.1", "/flat", "/flat2", "other")

	w := New(dial(t, s), snapshot, checkpoint.WholePrefix)
	found, err := w.Compare(ctx)
	require.NoError(t, err)
	require.Equal(t, []string{"/b/"}, found.Running)
	require.Equal(t, keyspace.Group{Prefix: "/a/", Place: keyspace.Place{Resource: "pods", Namespace: "ns"}, Counts: keyspace.Counts{Appear: 1}}, found.Groups()[2])
	_, err = w.Write(ctx, false)
	require.NoError(t, err)
	values, _ := all(t, s)
	require.Equal(t, map[string]string{
		"/a/pods/ns/1": "then", "/a/pods/ns/2": "then", "/a/secrets/ns/1": "k8s:enc:aescbc:v1:one:x", "/b/pods/ns/1": "then", "/flat": "then",
		"/b/leases/ns/leader": "now", "/b/masterleases/10.0.0.1": "now", "/c/pods/ns/1": "now", "/c/masterleases/10.0.0.1": "now", "other": "now",
	}, values)
}
