package keysync

import (
	"context"
	"fmt"
	"math"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// fake370 forwards to a real etcd, but omits leases in keys-only reads as etcd 3.7.0 does. It also measures the most bytes that the
// member loaded for one read: up to 3.6 that includes the values of a keys-only read.
type fake370 struct {
	pb.UnimplementedKVServer
	real   pb.KVClient
	loaded atomic.Int64
}

func (f *fake370) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	keysOnly := r.KeysOnly
	r.KeysOnly = false
	page, err := f.real.Range(ctx, r, grpc.MaxCallRecvMsgSize(math.MaxInt32))
	var size int64
	for _, kv := range page.GetKvs() {
		size += int64(len(kv.Key) + len(kv.Value))
		if keysOnly {
			kv.Value = nil
			kv.Lease = 0
		}
	}
	f.loaded.Store(max(size, f.loaded.Load()))
	return page, err
}

func (f *fake370) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	return f.real.Txn(ctx, r)
}

func behindFake370(t *testing.T, s *etcdserver.Server) (*fake370, etcd.Target, etcd.KeySpace) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	f := &fake370{real: pb.NewKVClient(s.ActiveConnection())}
	server := grpc.NewServer()
	pb.RegisterKVServer(server, f)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	target := etcd.Target{Host: "127.0.0.1", Port: listener.Addr().(*net.TCPAddr).Port}
	return f, target, dial(t, &etcdserver.Server{Address: listener.Addr().String()})
}

func putAll(t *testing.T, s *etcdserver.Server, value string, keys ...string) {
	t.Helper()
	for _, key := range keys {
		_, err := s.Put(t.Context(), key, value)
		require.NoError(t, err)
	}
}

func TestLargeValuesAfterSmallOnesDoNotExhaustTheMember(t *testing.T) {
	ctx := t.Context()
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	for i := range 400 {
		putAll(t, s, "small", fmt.Sprintf("/a/configmaps/ns/%03d", i))
	}
	snapshot := open(t, s)
	for i := range 48 {
		putAll(t, s, strings.Repeat("x", 900_000), fmt.Sprintf("/a/secrets/ns/%03d", i))
	}
	member, target, space := behindFake370(t, s)
	found, err := New(space, snapshot, prefix).Compare(ctx)
	require.NoError(t, err)
	require.Equal(t, keyspace.Counts{Vanish: 48}, found.Counts)
	require.Less(t, member.loaded.Swap(0), int64(32<<20), "the comparison of a live restore")

	keys, err := etcd.NetDialer{}.DialKeys(target)
	require.NoError(t, err)
	defer func() { _ = keys.Close() }()
	for _, err := range keys.List(ctx, nil, nil) {
		require.NoError(t, err)
	}
	require.Less(t, member.loaded.Load(), int64(32<<20), "the list of keys for the report of a Replace")
}

func TestLongKeyNamesAreRestoredButNotKeptInMemory(t *testing.T) {
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	long := strings.Repeat("n", 950_000)
	putAll(t, s, "then", "/a/1"+long, "/a/2"+long)
	snapshot := open(t, s)
	want, _ := dump(t, s)
	putAll(t, s, "now", "/a/1"+long, "/a/3"+long)
	syncer := New(dial(t, s), snapshot, prefix)
	found, err := syncer.Compare(t.Context())
	require.NoError(t, err)
	require.Len(t, found.Groups(), 2)
	for _, g := range found.Groups() {
		require.Less(t, len(g.Resource), 1000)
	}
	_, err = syncer.Write(t.Context(), false)
	require.NoError(t, err)
	got, _ := dump(t, s)
	require.True(t, fmt.Sprint(want) == fmt.Sprint(got)) // a diff would have megabytes
}

func TestLeasedKeysSurviveAMemberThatOmitsLeasesInKeysOnlyReads(t *testing.T) {
	ctx := t.Context()
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	putAll(t, s, "then", "/a/pods/ns/1")
	snapshot := open(t, s)
	putAll(t, s, "now", "/a/pods/ns/1")
	lease, err := s.Grant(ctx, 3600)
	require.NoError(t, err)
	_, err = s.Put(ctx, "/a/events/ns/1", "now", clientv3.WithLease(lease.ID))
	require.NoError(t, err)
	_, _, space := behindFake370(t, s)
	_, err = New(space, snapshot, prefix).Write(ctx, false)
	require.NoError(t, err)
	values, _ := dump(t, s)
	require.Equal(t, map[string]string{"/a/pods/ns/1": "then", "/a/events/ns/1": "now"}, values)
}

func TestExistingNodesAndAttachmentsAreNeitherDeletedNorReverted(t *testing.T) {
	ctx := t.Context()
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	for _, below := range []string{prefix, "/"} {
		for _, keepRunning := range []bool{false, true} {
			_, err := s.Delete(ctx, "/", clientv3.WithPrefix())
			require.NoError(t, err)
			putAll(t, s, "then", "/a/minions/old", "/a/csinodes/old", "/a/minions/deleted", "/a/configmaps/minions/x")
			putAll(t, s, "then", "/a/volumeattachments/a")
			snapshot := openBelow(t, s, below)
			putAll(t, s, "now", "/a/volumeattachments/a", "/a/volumeattachments/b")
			putAll(t, s, "now", "/a/minions/old", "/a/csinodes/old", "/a/minions/joined", "/a/csinodes/joined", "/a/configmaps/minions/x")
			_, err = s.Delete(ctx, "/a/minions/deleted")
			require.NoError(t, err)

			syncer := New(dial(t, s), snapshot, below)
			found, err := syncer.Compare(ctx)
			require.NoError(t, err)
			require.Equal(t, keyspace.Counts{Appear: 1, Change: 1}, found.Counts)
			_, err = syncer.Write(ctx, keepRunning)
			require.NoError(t, err)
			values, _ := dump(t, s)
			require.Equal(t, map[string]string{
				"/a/minions/old": "now", "/a/csinodes/old": "now", "/a/minions/joined": "now", "/a/csinodes/joined": "now",
				"/a/minions/deleted": "then", "/a/configmaps/minions/x": "then", "/a/volumeattachments/a": "now", "/a/volumeattachments/b": "now",
			}, values)
		}
	}
}
