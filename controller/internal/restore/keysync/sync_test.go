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

func dial(t testing.TB, s *etcdserver.Server) etcd.KeySpace {
	t.Helper()
	host, port, err := net.SplitHostPort(s.Address)
	require.NoError(t, err)
	n, err := strconv.Atoi(port)
	require.NoError(t, err)
	space, err := etcd.NetDialer{}.DialKeySpace(etcd.Target{Host: host, Port: n})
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

// dump returns the value and the modification revision of every key.
func dump(t *testing.T, s *etcdserver.Server) (values map[string]string, revisions map[string]int64) {
	t.Helper()
	r, err := s.Get(t.Context(), "\x00", clientv3.WithFromKey())
	require.NoError(t, err)
	values = map[string]string{}
	revisions = map[string]int64{}
	for _, kv := range r.Kvs {
		values[string(kv.Key)] = string(kv.Value)
		revisions[string(kv.Key)] = kv.ModRevision
	}
	return values, revisions
}

var kinds = []string{
	"pods", "deployments", "persistentvolumes", "persistentvolumeclaims", "configmaps", "cilium.io/ciliumnodes", "zzz", "leases",
	"masterleases",
}

// scramble puts or deletes a random key below a prefix.
func scramble(ctx context.Context, s *etcdserver.Server, rng *rand.Rand, below string) (key string, err error) {
	key = fmt.Sprintf("%s%s/ns/%d", below, kinds[rng.IntN(len(kinds))], rng.IntN(60))
	if rng.IntN(3) == 0 {
		_, err = s.Delete(ctx, key)
		return key, err
	}
	_, err = s.Put(ctx, key, strings.Repeat(strconv.Itoa(rng.IntN(4)), rng.IntN(4000)))
	return key, err
}

// With a random snapshot, random live keys and a concurrent writer, every key that the writer did not touch ends up as in the
// snapshot, and nothing outside the prefix changes. A second run writes nothing.
func TestRandomStatesConvergeToTheSnapshot(t *testing.T) {
	ctx := t.Context()
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	space := dial(t, s)
	for seed := range uint64(12) {
		rng := rand.New(rand.NewPCG(seed, 1))
		change := func(n int) {
			for range n {
				_, err := scramble(ctx, s, rng, []string{prefix, "/ab/", "/", "/a"}[rng.IntN(4)])
				require.NoError(t, err)
			}
		}
		change(400)
		then, _ := dump(t, s)
		snapshot := open(t, s)
		change(rng.IntN(600))

		syncer := New(space, snapshot, prefix)
		found, err := syncer.Compare(ctx)
		require.NoError(t, err)
		change(rng.IntN(20)) // between the comparison and the writes
		before, revisions := dump(t, s)

		// In half of the rounds, another client writes below the prefix during the restore.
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
		done, err := syncer.Write(ctx, seed%3 == 0)
		close(stop)
		writer.Wait()
		require.NoError(t, err)
		after, now := dump(t, s)

		want := maps.Clone(before)
		maps.DeleteFunc(want, func(key, _ string) bool { return strings.HasPrefix(key, prefix) && !isServerKey(key) })
		for key, value := range then {
			if strings.HasPrefix(key, prefix) && !isServerKey(key) {
				want[key] = value
			}
		}
		untouched := func(key string, _ string) bool { return written[key] }
		maps.DeleteFunc(want, untouched)
		maps.DeleteFunc(after, untouched)
		require.Equal(t, want, after, "seed %d", seed)
		for key, revision := range now {
			alreadyRight := before[key] == want[key] && !written[key]
			if !strings.HasPrefix(key, prefix) || alreadyRight {
				require.Equal(t, revisions[key], revision, "seed %d: %s was written needlessly", seed, key)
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

func isServerKey(key string) bool { return keyspace.OfServers([]byte(strings.TrimPrefix(key, prefix))) }

// Large values are written one at a time, and small ones are batched.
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

// All prefixes in the snapshot are restored. Newer prefixes and the keys of running servers are left unchanged.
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
	snapshot := openBelow(t, s, checkpoint.RootPrefix)
	_, err := s.Delete(ctx, "/a/pods/ns/1")
	require.NoError(t, err)
	put("k8s:enc:aescbc:v1:two:x", "/a/secrets/ns/1")
	put("k8s:enc:aescbc:v1:one:x", "/b/secrets/ns/1")
	put("now", "/b/pods/ns/1", "/b/pods/ns/2", "/b/leases/ns/leader", "/b/masterleases/10.0.0.1", "/c/pods/ns/1",
		"/c/masterleases/10.0.0.1", "/flat", "/flat2", "other")

	syncer := New(dial(t, s), snapshot, checkpoint.RootPrefix)
	found, err := syncer.Compare(ctx)
	require.NoError(t, err)
	require.Equal(t, []string{"/b/"}, found.Running)
	require.Equal(t, keyspace.Group{Prefix: "/a/", Resource: "pods", Namespace: "ns",
		Appear: 1}, found.Groups()[2])
	_, err = syncer.Write(ctx, false)
	require.NoError(t, err)
	values, _ := dump(t, s)
	require.Equal(t, map[string]string{
		"/a/pods/ns/1": "then", "/a/pods/ns/2": "then", "/a/secrets/ns/1": "k8s:enc:aescbc:v1:one:x", "/b/pods/ns/1": "then", "/flat": "then",
		"/b/leases/ns/leader": "now", "/b/masterleases/10.0.0.1": "now", "/c/pods/ns/1": "now", "/c/masterleases/10.0.0.1": "now", "other": "now",
	}, values)
}
