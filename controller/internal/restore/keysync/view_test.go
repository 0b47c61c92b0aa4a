package keysync

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// recordingSpace counts the keys that are read from a real etcd, and records the transactions.
type recordingSpace struct {
	etcd.KeySpace
	keysRead     atomic.Int64
	transactions [][]etcd.Write
	// onRead, if set, is called with the number of keys read so far. Its error fails the read.
	onRead func(keysRead int64) error
	// dropsWrites keeps the transactions from etcd.
	dropsWrites bool
}

func (s *recordingSpace) Range(ctx context.Context, from, to []byte) iter.Seq2[etcd.KeyValue, error] {
	return func(yield func(etcd.KeyValue, error) bool) {
		for kv, err := range s.KeySpace.Range(ctx, from, to) {
			if keysRead := s.keysRead.Add(1); s.onRead != nil && err == nil {
				err = s.onRead(keysRead)
			}
			if !yield(kv, err) {
				return
			}
		}
	}
}

func (s *recordingSpace) Write(ctx context.Context, writes []etcd.Write) (int64, error) {
	s.transactions = append(s.transactions, writes)
	if s.dropsWrites {
		return 0, nil
	}
	return s.KeySpace.Write(ctx, writes)
}

// redirect returns a target with the same login, at another address.
func redirect(target etcd.Target, address string) etcd.Target {
	host, port, _ := net.SplitHostPort(address)
	target.Host = host
	target.Port, _ = strconv.Atoi(port)
	return target
}

// runnerFor returns a Runner that reads from a server, and watches at an address.
func runnerFor(server *etcdserver.Server, watchAddress string) *Runner {
	return &Runner{
		DialKeySpace: func(target etcd.Target) (etcd.KeySpace, error) {
			return etcd.NetDialer{}.DialKeySpace(redirect(target, server.Address))
		},
		DialWatch: func(ctx context.Context, target etcd.Target) (*watch.Member, error) {
			return watch.Dial(ctx, etcd.Resolver{}, redirect(target, watchAddress))
		},
	}
}

// giveScratch returns the directory of the Runner's scratch space. The limit 0 means none.
func giveScratch(t testing.TB, runner *Runner, limit int64) string {
	dir := t.TempDir()
	folder, err := scratch.New(dir, limit, math.MaxInt)
	require.NoError(t, err)
	runner.Workspace = folder.Open
	return dir
}

// putLargeKey adds a key that takes 1 MiB of a view's memory.
func putLargeKey(t *testing.T, server *etcdserver.Server, number int) {
	putAll(t, server, "x", configMapKey(number)+strings.Repeat("x", 1<<19))
}

// testRestore takes the steps of a Runner one by one.
type testRestore struct {
	t          testing.TB
	connection *connection
	opened     *verifier.OpenSnapshot
	syncer     *Syncer
	space      *recordingSpace
}

const rootPassword = "password"

func newTestRestore(t testing.TB, runner *Runner, snapshot *keyspace.Snapshot, req Request) *testRestore {
	t.Helper()
	root := &corev1.Secret{
		Name: "root",
		Data: map[string][]byte{corev1.BasicAuthPasswordKey: []byte(rootPassword)},
	}
	noTLS := func(context.Context, *unstructured.Unstructured) (*tls.Config, error) { return nil, nil }
	req.Members = &members.Connector{Reader: deps.Uncached{Reader: fake.NewClientBuilder().WithObjects(root).Build()}, TLS: noTLS}
	if req.Cluster == nil {
		req.Cluster = &unstructured.Unstructured{}
	}
	if runner.Workspace == nil {
		giveScratch(t, runner, 0)
	}
	space, err := runner.Dial(t.Context(), req.Members, req.Cluster, "member")
	require.NoError(t, err)

	r := &testRestore{t: t, connection: runner.newConnection(req), space: &recordingSpace{KeySpace: space}}
	r.connection.space = r.space
	r.opened = &verifier.OpenSnapshot{Keys: snapshot, Release: func() error { return nil }}
	r.opened.Facts.Kubernetes = []string{"a", "a-b"}
	t.Cleanup(r.close)
	return r
}

func (r *testRestore) close() {
	r.connection.close()
	require.NoError(r.t, r.opened.Close())
}

// beginStep is what Preview and Run do before their first comparison.
func (r *testRestore) beginStep() (err error) {
	r.syncer, err = newSyncerFor(r.t.Context(), r.connection.request, r.opened)
	require.NoError(r.t, err)
	r.syncer.space = r.space
	return r.connection.attachView(r.t.Context(), r.opened, r.syncer)
}

// checked is all that the checks of a restore find.
type checked struct {
	findings  selection.Findings
	diff      *Diff
	withheld  map[string]bool
	revisions map[string]int64 // of the live keys that differ
}

func (r *testRestore) check() checked {
	r.t.Helper()
	findings, err := r.connection.inspect(r.t.Context(), r.syncer)
	require.NoError(r.t, err)
	diff, err := r.syncer.Compare(r.t.Context())
	require.NoError(r.t, err)
	revisions := map[string]int64{}
	for change, err := range r.syncer.changesIn(r.t.Context(), prefixSpan(r.syncer.prefix)) {
		require.NoError(r.t, err)
		revisions[string(change.Key)] = change.Now.Revision
	}
	return checked{findings: findings, diff: diff, withheld: r.syncer.withheldKeys, revisions: revisions}
}

func (r *testRestore) write() (written int64) {
	r.t.Helper()
	counts, err := r.syncer.Write(r.t.Context(), r.connection.request.KeepRunning)
	require.NoError(r.t, err)
	return counts.Sum()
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
	leases []clientv3.LeaseID
}

func (h *randomHistory) oneOf(choices ...string) string {
	return choices[h.rng.IntN(len(choices))]
}

// object returns an object with one of a number of names. Some objects have an owner, or are being deleted.
func (h *randomHistory) object(names int) (key, value string) {
	root := h.oneOf(prefix, prefix, "/a-b/", "/other/")
	resource := h.oneOf("configmaps", "deployments", "jobs", "leases", "masterleases", "minions", "pods", "x.io/apps")
	place := fmt.Sprintf("%s/%d", h.oneOf("ns", "shop"), h.rng.IntN(names))
	key = root + resource + "/" + place

	owner := fmt.Sprintf(`,"ownerReferences":[{"uid":%q,"controller":true}]`, root+"deployments/"+place)
	extra := h.oneOf("", "", owner, `,"deletionTimestamp":"2026-12-24T14:02:30Z"`)
	return key, fmt.Sprintf(`{"metadata":{"uid":%q%s},"data":{"a":%q}}`, key, extra, h.oneOf("x", "y"))
}

// fill writes enough keys for two readers.
func (h *randomHistory) fill() {
	values := map[string]string{prefix + "namespaces/shop": `{"metadata":{"uid":"shop"}}`}
	for range 3000 {
		key, value := h.object(150)
		values[key] = value
	}
	replaceKeys(h.t, h.server, values)
}

// change makes random changes. They go to few names, so that they often meet.
func (h *randomHistory) change(count int) (err error) {
	const names = 2
	ctx := h.t.Context()
	for ; count > 0 && err == nil; count-- {
		key, value := h.object(names)
		switch h.oneOf("put", "put", "put", "delete", "delete", "lease", "lease", "revoke", "transaction", "compact") {
		case "put":
			_, err = h.server.Put(ctx, key, value)
		case "delete":
			_, err = h.server.Delete(ctx, key)
		case "lease":
			err = h.putWithLease(key, value)
		case "revoke":
			if len(h.leases) > 0 {
				_, err = h.server.Revoke(ctx, h.leases[0])
				h.leases = h.leases[1:]
			}
		case "transaction":
			deleteMany := clientv3.OpDelete(key+"0", clientv3.WithPrefix())
			_, err = h.server.Txn(ctx).Then(clientv3.OpPut(key, value), deleteMany).Commit()
		case "compact":
			var put *clientv3.PutResponse
			if put, err = h.server.Put(ctx, key, value); err == nil {
				_, err = h.server.Compact(ctx, put.Header.Revision)
			}
		}
	}
	return err
}

func (h *randomHistory) putWithLease(key, value string) error {
	lease, err := h.server.Grant(h.t.Context(), 3600)
	if err != nil {
		return err
	}
	h.leases = append(h.leases, lease.ID)
	_, err = h.server.Put(h.t.Context(), key, value, clientv3.WithLease(lease.ID))
	return err
}

// changeDuringRead returns an onRead that changes keys before and behind the readers. A compaction would end a watch
// that has yet to start, so it first waits until the watch has delivered one write.
func (h *randomHistory) changeDuringRead(catchUp func() error) func(int64) error {
	var mu sync.Mutex
	awaitWatch := sync.OnceValue(func() error {
		_, err := h.server.Put(h.t.Context(), "outside", "")
		return errors.Join(err, catchUp())
	})
	return func(keysRead int64) error {
		if keysRead%200 != 0 {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		return errors.Join(awaitWatch(), h.change(10))
	}
}

func TestTheViewAgreesWithEtcdOnRandomHistories(t *testing.T) {
	server := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	requests := []Request{
		{Prefix: prefix},
		{Prefix: prefix, KeepRunning: true},
		{Prefix: prefix, Selection: checkpoint.Selection{OnlyNamespaces: []string{"shop"}}},
		{Prefix: prefix, Selection: checkpoint.Selection{AddOnly: true}},
		{Prefix: checkpoint.RootPrefix},
	}
	for seed := range 15 {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			req := requests[seed%len(requests)]
			history := &randomHistory{t: t, server: server, rng: rand.New(rand.NewPCG(uint64(seed), 1))}
			history.fill()
			require.NoError(t, history.change(60))
			snapshot := openBelow(t, server, req.Prefix)
			require.NoError(t, history.change(60))

			withoutWatch := runnerFor(server, "")
			withoutWatch.DialWatch = nil
			reading := newTestRestore(t, withoutWatch, snapshot, req)
			reading.space.dropsWrites = true
			require.NoError(t, reading.beginStep())

			following := newTestRestore(t, runnerFor(server, server.Address), snapshot, req)
			catchUp := func() error { return following.syncer.view.catchUp(t.Context()) }
			following.space.onRead = history.changeDuringRead(catchUp)
			require.NoError(t, following.beginStep())
			following.space.onRead = nil

			for _, changes := range []int{0, 1, 0, 40, 2} {
				require.NoError(t, history.change(changes))
				require.Equal(t, reading.check(), following.check())
			}
			require.NoError(t, history.change(20))
			require.Positive(t, reading.write())
			following.write()
			require.Equal(t, reading.space.transactions, following.space.transactions)
			require.Zero(t, reading.write(), "no key is left to restore")
			require.True(t, following.syncer.view.isOpen())
		})
	}
}

const configMaps = 200

func configMapKey(i int) string { return fmt.Sprintf("/a/configmaps/ns/%03d", i) }

// startWithOneDifference returns an etcd, and a snapshot from which one of its keys differs.
func startWithOneDifference(t *testing.T) (*etcdserver.Server, *keyspace.Snapshot) {
	t.Helper()
	server := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	values := map[string]string{prefix + adminRole: "then"}
	for i := range configMaps - 1 {
		values[configMapKey(i)] = "then"
	}
	replaceKeys(t, server, values)
	snapshot := open(t, server)
	putAll(t, server, "now", configMapKey(100))
	return server, snapshot
}

func requireRestored(t *testing.T, server *etcdserver.Server) {
	t.Helper()
	values, _ := dump(t, server)
	require.Equal(t, slices.Repeat([]string{"then"}, configMaps), slices.Collect(maps.Values(values)))
}

func TestAllStepsOfAJobReadEtcdOnceWithAuthenticationEnabled(t *testing.T) {
	ctx := t.Context()
	server, snapshot := startWithOneDifference(t)
	_, err := server.UserAdd(ctx, "root", rootPassword)
	require.NoError(t, err)
	_, err = server.UserGrantRole(ctx, "root", etcd.RootRole)
	require.NoError(t, err)
	_, err = server.AuthEnable(ctx)
	require.NoError(t, err)

	auth := map[string]any{"enabled": true, "rootCredentialsSecretRef": map[string]any{"name": "root"}}
	cluster := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"auth": auth}}}
	r := newTestRestore(t, runnerFor(server, server.Address), snapshot, Request{Prefix: prefix, Cluster: cluster})
	for step := range 2 {
		require.NoError(t, r.beginStep())
		_, err := r.space.Write(ctx, []etcd.Write{{Key: []byte(configMapKey(step)), Delete: true}})
		require.NoError(t, err)
		require.Equal(t, keyspace.Counts{Change: 1, Appear: int64(step + 1)}, r.check().diff.Counts)
	}
	require.EqualValues(t, 3, r.write())
	require.Zero(t, r.check().diff.Sum())
	require.EqualValues(t, configMaps, r.space.keysRead.Load())
}

func TestAKeyThatChangesJustAfterItWasReadIsRestored(t *testing.T) {
	server, snapshot := startWithOneDifference(t)
	r := newTestRestore(t, runnerFor(server, server.Address), snapshot, Request{Prefix: prefix})
	r.space.onRead = func(keysRead int64) error {
		if keysRead != configMaps {
			return nil
		}
		// The read has seen the first key unchanged, and has yet to record the second as "now".
		_, err := server.Txn(t.Context()).Then(
			clientv3.OpPut(configMapKey(0), "late"), clientv3.OpDelete(configMapKey(100))).Commit()
		return errors.Join(err, r.syncer.view.catchUp(t.Context()))
	}
	require.NoError(t, r.beginStep())
	require.Equal(t, keyspace.Counts{Change: 1, Appear: 1}, r.check().diff.Counts)
	r.write()
	requireRestored(t, server)
}

// fakeFaultyWatch forwards to a real etcd, and passes each response with events through a fault.
type fakeFaultyWatch struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	real *grpc.ClientConn
	// fault may edit the response. Its error ends the watch.
	fault func(*pb.WatchResponse) error
}

func (f *fakeFaultyWatch) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	return pb.NewKVClient(f.real).Range(ctx, r)
}

func (f *fakeFaultyWatch) Watch(front pb.Watch_WatchServer) error {
	request, err := front.Recv()
	if err != nil {
		return err
	}
	back, err := pb.NewWatchClient(f.real).Watch(front.Context())
	if err != nil {
		return err
	}
	for err = back.Send(request); err == nil; {
		var response *pb.WatchResponse
		if response, err = back.Recv(); err == nil && len(response.Events) > 0 {
			err = f.fault(response)
		}
		if err == nil {
			err = front.Send(response)
		}
	}
	return err
}

func serveFaultyWatch(t *testing.T, s *etcdserver.Server, fault func(*pb.WatchResponse) error) (address string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	f := &fakeFaultyWatch{real: s.ActiveConnection(), fault: fault}
	server := grpc.NewServer()
	pb.RegisterKVServer(server, f)
	pb.RegisterWatchServer(server, f)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

func TestAFaultyWatchLeavesNoKeyUnrestored(t *testing.T) {
	faults := map[string]func(*pb.WatchResponse) error{
		"the member has failed": func(*pb.WatchResponse) error { return errors.New("the member has failed") },
		"compacted": func(r *pb.WatchResponse) error {
			r.CompactRevision = r.Header.Revision
			return nil
		},
		"went from revision": func(r *pb.WatchResponse) error {
			if string(r.Events[0].Kv.Key) == configMapKey(1) {
				r.Events = r.Events[1:]
			}
			return nil
		},
		"has reached only revision": func(r *pb.WatchResponse) error {
			r.Fragment = true
			return nil
		},
	}
	for cause, fault := range faults {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			server, snapshot := startWithOneDifference(t)
			runner := runnerFor(server, serveFaultyWatch(t, server, fault))
			r := newTestRestore(t, runner, snapshot, Request{Prefix: prefix})
			require.NoError(t, r.beginStep())
			r.check()
			require.True(t, r.syncer.view.isOpen())

			putAll(t, server, "late", configMapKey(1), configMapKey(2))
			r.write()
			requireRestored(t, server)
			_, _, closedBy := r.syncer.view.state()
			require.ErrorContains(t, closedBy, cause)
			require.Zero(t, runner.allViewsBytes.Load())

			require.NoError(t, r.beginStep())
			require.True(t, r.syncer.view.isOpen(), "the next step starts another watch")
		})
	}
}

func TestARestoreReadsEtcdIfItCannotWatch(t *testing.T) {
	server, snapshot := startWithOneDifference(t)
	runner := runnerFor(server, "")
	runner.DialWatch = func(context.Context, etcd.Target) (*watch.Member, error) { return nil, errors.New("refused") }
	r := newTestRestore(t, runner, snapshot, Request{Prefix: prefix})
	require.NoError(t, r.beginStep())
	r.write()
	requireRestored(t, server)
}

func TestAnUnfinishedReadLeavesNoView(t *testing.T) {
	server, snapshot := startWithOneDifference(t)
	r := newTestRestore(t, runnerFor(server, server.Address), snapshot, Request{Prefix: prefix})
	r.space.onRead = func(int64) error { return assert.AnError }
	require.ErrorIs(t, r.beginStep(), assert.AnError)

	r.space.onRead = nil
	require.NoError(t, r.beginStep())
	r.write()
	requireRestored(t, server)
}

func TestAViewOfAnotherClusterIsNotReused(t *testing.T) {
	server, snapshot := startWithOneDifference(t)
	r := newTestRestore(t, runnerFor(server, server.Address), snapshot, Request{Prefix: prefix})
	require.NoError(t, r.beginStep())
	first := r.syncer.view

	r.connection.request.Cluster.SetUID("recreated")
	require.NoError(t, r.beginStep())
	require.False(t, first.isOpen())
	require.True(t, r.syncer.view.isOpen())
}

func TestViewsShareALimitedMemory(t *testing.T) {
	server, snapshot := startWithOneDifference(t)
	grow := func(from, to int) {
		for i := from; i < to; i++ {
			putLargeKey(t, server, i)
		}
	}
	runner := runnerFor(server, server.Address)
	begin := func() *testRestore {
		r := newTestRestore(t, runner, snapshot, Request{Prefix: prefix})
		require.NoError(t, r.beginStep())
		return r
	}

	grow(0, 25)
	first, second, third := begin(), begin(), begin()
	require.True(t, first.syncer.view.isOpen())
	require.True(t, second.syncer.view.isOpen())
	require.False(t, third.syncer.view.isOpen(), "all views together are limited")
	require.EqualValues(t, 26, third.check().diff.Sum())

	second.close()
	grow(25, 33)
	require.EqualValues(t, 34, first.write())
	require.False(t, first.syncer.view.isOpen(), "each view is limited")
	requireRestored(t, server)
	require.Zero(t, runner.allViewsBytes.Load())

	require.NoError(t, first.beginStep())
	require.False(t, first.syncer.view.isOpen(), "the next step does not try again")
}

func TestAViewKeepsItsValuesInTheScratchSpace(t *testing.T) {
	const largeValues = maxViewBytes>>20 + 1
	for name, c := range map[string]struct {
		scratchLimit int64
		staysOpen    bool
	}{
		"more than its memory":        {staysOpen: true},
		"more than the scratch space": {scratchLimit: 16 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			server, snapshot := startWithOneDifference(t)
			for i := range largeValues {
				putAll(t, server, strings.Repeat("x", 1<<20), configMapKey(i))
			}
			runner := runnerFor(server, server.Address)
			dir := giveScratch(t, runner, c.scratchLimit)
			r := newTestRestore(t, runner, snapshot, Request{Prefix: prefix})
			require.NoError(t, r.beginStep())
			require.Equal(t, c.staysOpen, r.syncer.view.isOpen())

			require.EqualValues(t, largeValues+1, r.write())
			requireRestored(t, server)
			r.close()
			left, err := os.ReadDir(dir)
			require.NoError(t, err)
			require.Empty(t, left)
		})
	}
}

func TestARestoreDoesNotWaitForScratchSpaceForItsView(t *testing.T) {
	server, snapshot := startWithOneDifference(t)
	folder, err := scratch.New(t.TempDir(), 0, 1)
	require.NoError(t, err)
	other, err := folder.Open(t.Context(), 0)
	require.NoError(t, err)
	defer func() { _ = other.Close() }()

	runner := runnerFor(server, server.Address)
	runner.Workspace = func(ctx context.Context, need int64) (*scratch.Workspace, error) {
		require.Error(t, ctx.Err(), "the call would wait for the other workspace")
		return folder.Open(ctx, need)
	}
	r := newTestRestore(t, runner, snapshot, Request{Prefix: prefix})
	require.NoError(t, r.beginStep())
	require.False(t, r.syncer.view.isOpen())

	require.EqualValues(t, 1, r.write())
	requireRestored(t, server)
}

func TestAControlPlaneIsInspectedAgainOnlyIfItsObjectsHaveChanged(t *testing.T) {
	server, snapshot := startWithOneDifference(t)
	r := newTestRestore(t, runnerFor(server, server.Address), snapshot, Request{Prefix: prefix})
	require.NoError(t, r.beginStep())
	r.check()
	const marker = "from the first inspection"
	past := r.syncer.view.inspected[prefix]
	past.findings.Warnings = []string{marker}
	r.syncer.view.inspected[prefix] = past

	history := &randomHistory{t: t, server: server}
	require.NoError(t, history.putWithLease("/a/events/ns/1", "now"))
	putAll(t, server, "now", "/a/leases/kube-system/scheduler", "/b/configmaps/ns/1")
	require.Contains(t, r.check().findings.Warnings, marker)

	putAll(t, server, "later", configMapKey(100))
	require.NotContains(t, r.check().findings.Warnings, marker)
}

func TestAViewThatADryRunLeavesIsLimitedAndForgetsAnotherSelection(t *testing.T) {
	server, snapshot := startWithOneDifference(t)
	runner := runnerFor(server, server.Address)
	r := newTestRestore(t, runner, snapshot, Request{Prefix: prefix})
	require.NoError(t, r.beginStep())
	r.check()
	view := r.syncer.view

	view.leaveIdle()
	require.NoError(t, r.beginStep())
	require.Same(t, view, r.syncer.view)
	require.False(t, view.expiry.Stop(), "the view no longer expires")
	require.NotEmpty(t, view.inspected)

	r.connection.request.Selection.OnlyResources = []string{"configmaps"}
	require.NoError(t, r.beginStep())
	require.Empty(t, view.inspected)

	for i := range maxIdleViewBytes >> 20 {
		putLargeKey(t, server, i)
	}
	r.check()
	view.leaveIdle()
	require.Zero(t, runner.allViewsBytes.Load())
	require.NoError(t, r.beginStep())
	require.True(t, r.syncer.view.isOpen(), "the restore reads etcd again")
}
