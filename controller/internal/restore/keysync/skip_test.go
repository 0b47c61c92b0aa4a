package keysync

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// recordingSpace counts the keys that are read from a real etcd, and records the transactions.
type recordingSpace struct {
	etcd.KeySpace
	keysRead     int
	transactions [][]etcd.Write
	// refusal, if set, fails each transaction.
	refusal error
}

func (s *recordingSpace) Range(ctx context.Context, from, to []byte) iter.Seq2[etcd.KeyValue, error] {
	return func(yield func(etcd.KeyValue, error) bool) {
		for kv, err := range s.KeySpace.Range(ctx, from, to) {
			s.keysRead++
			if !yield(kv, err) {
				return
			}
		}
	}
}

func (s *recordingSpace) Write(ctx context.Context, writes []etcd.Write) (int64, error) {
	if s.refusal != nil {
		return 0, s.refusal
	}
	s.transactions = append(s.transactions, writes)
	return s.KeySpace.Write(ctx, writes)
}

// loadedRestore is a restore that has compared its keys, and waits for the recheck.
type loadedRestore struct {
	t          *testing.T
	connection *connection
	syncer     *Syncer
	space      *recordingSpace
}

func loadRestore(t *testing.T, server *etcdserver.Server, snapshot *keyspace.Snapshot, req Request) loadedRestore {
	t.Helper()
	space := &recordingSpace{KeySpace: dial(t, server)}
	c := (&Runner{}).newConnection(req)
	c.space = space

	s := New(space, snapshot, req.Prefix)
	require.NoError(t, s.limitTo(req.Selection))
	s.findControlPlanes([]string{"a", "a-b"})
	_, err := c.inspect(t.Context(), s)
	require.NoError(t, err)
	_, err = s.Compare(t.Context())
	require.NoError(t, err)
	return loadedRestore{t: t, connection: c, syncer: s, space: space}
}

func (r loadedRestore) recheck() {
	r.t.Helper()
	_, err := r.connection.recheck(r.t.Context(), r.connection.runner.addTask("job", func() {}), r.syncer)
	require.NoError(r.t, err)
}

func (r loadedRestore) write() (keysRead int) {
	r.t.Helper()
	r.space.keysRead = 0
	_, err := r.syncer.Write(r.t.Context(), r.connection.request.KeepRunning)
	require.NoError(r.t, err)
	return r.space.keysRead
}

// replaceKeys leaves only the given keys in an etcd.
func replaceKeys(t *testing.T, server *etcdserver.Server, values map[string]string) {
	t.Helper()
	_, err := server.Delete(t.Context(), "/", clientv3.WithPrefix())
	require.NoError(t, err)
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(values)), etcd.MaxWrites) {
		var puts []clientv3.Op
		for _, key := range keys {
			puts = append(puts, clientv3.OpPut(key, values[key]))
		}
		_, err := server.Txn(t.Context()).Then(puts...).Commit()
		require.NoError(t, err)
	}
}

// randomHistory writes the keys of two control planes, and of another program.
type randomHistory struct {
	t      *testing.T
	server *etcdserver.Server
	rng    *rand.Rand
}

func (h randomHistory) oneOf(choices ...string) string {
	return choices[h.rng.IntN(len(choices))]
}

func (h randomHistory) object() (key, value string) {
	root := h.oneOf(prefix, prefix, "/a-b/", "/other/")
	resource := h.oneOf("configmaps", "deployments", "jobs", "leases", "minions", "pods", "secrets", "x.io/apps")
	key = fmt.Sprintf("%s%s/%s/%d", root, resource, h.oneOf("ns", "shop"), h.rng.IntN(40))
	return key, fmt.Sprintf(`{"metadata":{"uid":%q},"data":{"a":%q}}`, key, h.oneOf("x", "y", "z"))
}

func (h randomHistory) fill() {
	values := map[string]string{prefix + "namespaces/shop": `{"metadata":{"uid":"shop"}}`}
	for range 2000 {
		key, value := h.object()
		values[key] = value
	}
	replaceKeys(h.t, h.server, values)
}

func (h randomHistory) change() {
	ctx := h.t.Context()
	lease, err := h.server.Grant(ctx, 3600)
	require.NoError(h.t, err)
	for range 10 + h.rng.IntN(20) {
		key, value := h.object()
		switch h.oneOf("put", "put", "put", "delete", "delete", "lease") {
		case "put":
			_, err = h.server.Put(ctx, key, value)
		case "delete":
			_, err = h.server.Delete(ctx, key)
		case "lease":
			_, err = h.server.Put(ctx, key, value, clientv3.WithLease(lease.ID))
		}
		require.NoError(h.t, err)
	}
}

func TestSkippingGivesTheSameKeysAsTheFullPassOnRandomHistories(t *testing.T) {
	server := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	stopped := []string{prefix}
	requests := []Request{
		{Prefix: prefix, ScaledDown: stopped},
		{Prefix: prefix, ScaledDown: stopped, Selection: checkpoint.Selection{OnlyNamespaces: []string{"shop"}}},
		{Prefix: prefix, ScaledDown: stopped, Selection: checkpoint.Selection{AddOnly: true}},
		{Prefix: checkpoint.RootPrefix, ScaledDown: []string{prefix, "/a-b/"}},
	}
	replay := func(seed int) loadedRestore {
		req := requests[seed%len(requests)]
		history := randomHistory{t: t, server: server, rng: rand.New(rand.NewPCG(uint64(seed), 1))}
		history.fill()
		snapshot := openBelow(t, server, req.Prefix)
		history.change()
		r := loadRestore(t, server, snapshot, req)
		history.change()
		r.recheck()
		putAll(t, server, "this client was not stopped", "/other/pods/ns/1")
		return r
	}

	for seed := range 12 {
		full := replay(seed)
		full.syncer.skipList = nil
		allKeys := full.write()
		want, _ := dump(t, server)

		skipping := replay(seed)
		keysRead := skipping.write()
		got, _ := dump(t, server)

		require.Equal(t, want, got, "seed %d", seed)
		require.Equal(t, full.space.transactions, skipping.space.transactions, "seed %d", seed)
		require.Less(t, keysRead, allKeys, "seed %d", seed)
	}
}

func TestWhichKeysTheWriteReadsAgain(t *testing.T) {
	const all = 200
	server := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	keyOf := func(i int) string { return fmt.Sprintf("/a/configmaps/ns/%03d", i) }
	values := map[string]string{}
	for i := range all {
		values[keyOf(i)] = "then"
	}
	replaceKeys(t, server, values)
	snapshot := open(t, server)

	// The write reads a lease once to look for API servers, and once more in a full pass.
	const identityLease = "/a/leases/kube-system/apiserver-x"
	cases := map[string]struct {
		prepare  func(loadedRestore)
		keysRead int
	}{
		"only the difference": {keysRead: 1, prepare: loadedRestore.recheck},
		"an adjusted key too": {keysRead: 2, prepare: func(r loadedRestore) {
			r.recheck()
			r.syncer.adjustedValues[keyOf(50)] = []byte("adjusted")
		}},
		"an API server has run before the recheck": {keysRead: 2, prepare: func(r loadedRestore) {
			putAll(r.t, server, "now", identityLease)
			r.recheck()
		}},
		"an API server has run since": {keysRead: all + 2, prepare: func(r loadedRestore) {
			r.recheck()
			putAll(r.t, server, "now", identityLease)
		}},
		"an API server has published its address since": {keysRead: all + 2, prepare: func(r loadedRestore) {
			r.recheck()
			putAll(r.t, server, "now", "/a/masterleases/10.0.0.1")
		}},
		"the recheck was skipped": {keysRead: all, prepare: func(loadedRestore) {}},
		"the recheck has ended early": {keysRead: all + oversizedKeys, prepare: func(r loadedRestore) {
			exceedInspectionMemory(r.t, server)
			r.connection.request.AllowVolumeDeletion = true
			r.recheck()
		}},
		"no control plane was stopped": {keysRead: all, prepare: func(r loadedRestore) {
			r.connection.request.ScaledDown = nil
			r.recheck()
		}},
		"the list has overflowed": {keysRead: all, prepare: func(r loadedRestore) {
			r.syncer.skipList = newSkipList(r.connection.request)
			r.syncer.skipList.bytesLeft = 2 * spanOverheadBytes // enough for the first of two spans
			_, err := r.connection.inspect(r.t.Context(), r.syncer)
			require.NoError(r.t, err)
		}},
		"the write is retried": {keysRead: all, prepare: func(r loadedRestore) {
			r.recheck()
			r.space.refusal = errors.New("too many requests")
			_, err := r.syncer.Write(r.t.Context(), false)
			require.ErrorIs(r.t, err, r.space.refusal)
			r.space.refusal = nil
		}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			replaceKeys(t, server, values)
			putAll(t, server, "now", keyOf(100))
			r := loadRestore(t, server, snapshot, Request{Prefix: prefix, ScaledDown: []string{prefix}})
			c.prepare(r)

			require.Equal(t, c.keysRead, r.write())
			got, _ := dump(t, server)
			require.Equal(t, "then", got[keyOf(100)])
		})
	}
}

const oversizedKeys = 70

// exceedInspectionMemory writes objects that an inspection keeps in memory, with 1 MiB each.
func exceedInspectionMemory(t *testing.T, server *etcdserver.Server) {
	t.Helper()
	value := fmt.Sprintf(`{"metadata":{"uid":"c"},"spec":{"volumeName":%q}}`, strings.Repeat("v", 1<<20))
	for i := range oversizedKeys {
		putAll(t, server, value, fmt.Sprintf("/a/persistentvolumeclaims/ns/%d", i))
	}
}
