package database

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// Inspect reports the same as the server that wrote the file.
func TestInspectAgreesWithTheServer(t *testing.T) {
	for _, version := range []string{snapshots.V36, snapshots.V35} {
		t.Run(version, func(t *testing.T) {
			s := snapshots.Start(t, version, filepath.Join(t.TempDir(), "data"))
			require.NoError(t, snapshots.AwaitVersion(t.Context(), s, version))
			require.NoError(t, snapshots.Plain.Fill(t.Context(), s))
			members, err := s.MemberList(t.Context())
			require.NoError(t, err)
			raiseAlarm(t, s, members.Members[0].ID)
			f, err := Inspect(t.Context(), snapshots.Of(t, s), Options{})
			require.NoError(t, err)

			all, err := s.Get(t.Context(), "\x00", clientv3.WithFromKey())
			require.NoError(t, err)
			want := map[string]Count{}
			var total Count
			for _, kv := range all.Kvs {
				c := want[Prefix(kv.Key)]
				c.Keys++
				c.Bytes += int64(len(kv.Key) + len(kv.Value))
				total.Keys++
				total.Bytes += int64(len(kv.Key) + len(kv.Value))
				want[Prefix(kv.Key)] = c
			}
			require.Equal(t, want, f.Prefixes)
			require.Equal(t, total, f.Keys)
			require.Nil(t, f.Rest)
			require.Equal(t, all.Header.Revision, f.Revision)
			require.Equal(t, MinorOf(version), f.Minor())
			require.Equal(t, MinorOf(version)+".0", f.ClusterVersion)
			require.Equal(t, version != snapshots.V35, f.StorageVersion != "", "3.5 does not write one")
			require.Equal(t, f.Revision-51, f.CompactedRevision)
			require.Equal(t, int64(1), f.Leases)
			require.Equal(t, []Alarm{{MemberID: fmt.Sprintf("%x", members.Members[0].ID), Type: "NOSPACE"}}, f.Alarms)
			require.Len(t, f.Members, 1)
			require.Equal(t, fmt.Sprintf("%x", members.Members[0].ID), f.Members[0].ID)
			require.Equal(t, "default", f.Members[0].Name)
			require.Equal(t, members.Members[0].ClientURLs, f.Members[0].ClientURLs)
			require.False(t, f.Auth.Enabled)
			require.Positive(t, f.ConsistentIndex)
			require.Positive(t, f.Term)
			status, err := s.Status(t.Context(), s.Endpoints()[0])
			require.NoError(t, err)
			require.InDelta(t, status.DbSizeInUse, f.InUseBytes, 20*4096)
		})
	}
}

func raiseAlarm(t *testing.T, s *etcdserver.Server, member uint64) {
	t.Helper()
	_, err := pb.NewMaintenanceClient(s.ActiveConnection()).Alarm(t.Context(), &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, MemberID: member, Alarm: pb.AlarmType_NOSPACE,
	})
	require.NoError(t, err)
}

func TestInspectAuth(t *testing.T) {
	for _, version := range []string{snapshots.V36, snapshots.V35} {
		f, err := Inspect(t.Context(), snapshots.Take(t, version, snapshots.WithAuth), Options{})
		require.NoError(t, err)
		require.True(t, f.Auth.Enabled)
		require.Equal(t, []string{"root"}, f.Auth.Users)
		require.Equal(t, []string{"root", "tenant"}, f.Auth.Roles)
		require.Equal(t, []string{"root"}, f.Auth.RootUsers)
		require.NoError(t, f.Auth.CheckPassword("root", snapshots.Password))
		err = f.Auth.CheckPassword("root", "no-such-one")
		require.Equal(t, backupsv1alpha1.ReasonPasswordWrong, fault.ReasonOf(err, ""))
		require.NotContains(t, err.Error(), "no-such-one")
		require.Equal(t, backupsv1alpha1.ReasonAuthMismatch, fault.ReasonOf(f.Auth.CheckPassword("unknown", snapshots.Password), ""))
		b, err := json.Marshal(f)
		require.NoError(t, err)
		require.NotContains(t, string(b), "$2a$", "hashes of passwords stay out of reports")
	}
}

func TestInspectEmpty(t *testing.T) {
	f, err := Inspect(t.Context(), snapshots.Take(t, snapshots.V36, snapshots.Empty), Options{})
	require.NoError(t, err)
	require.Equal(t, Count{}, f.Keys)
	require.Equal(t, int64(1), f.Revision, "as etcd counts")
	require.Zero(t, f.Revisions)
	require.Empty(t, f.Prefixes)
	require.Equal(t, "3.6", f.Minor())
	require.NoError(t, f.Auth.CheckPassword("root", ""), "auth is off")
}

func TestPrefix(t *testing.T) {
	for key, want := range map[string]string{
		"/registry/pods/default/a": "/registry/pods", "/registry/namespaces/a": "/registry/namespaces", "/a/b": "/a", "/a": "/", "a": "", "": "",
		"a/b": "a", "a/b/c": "a/b", "a/b/c/d": "a/b", "//x/y": "//x", "/": "/", "/a/": "/a", "/a/b/": "/a/b",
	} {
		require.Equal(t, want, Prefix([]byte(key)), "%q", key)
	}
}

func TestSpillingDoesNotChangeCounts(t *testing.T) {
	path := snapshots.Take(t, snapshots.V36, snapshots.Plain)
	in, err := Inspect(t.Context(), path, Options{})
	require.NoError(t, err)
	for _, limit := range []int{0, 10, 350} {
		r := newReport(t.TempDir())
		r.keys.limit = limit
		f, size := openDB(t, path)
		_, err = walk(t.Context(), f, size, r.addEntry)
		require.NoError(t, err)
		out, err := r.finish(nil)
		require.NoError(t, err)
		require.NotNil(t, r.keys.partitions)
		require.Equal(t, in.Keys, out.Keys)
		require.Equal(t, in.Prefixes, out.Prefixes)
		r.keys.close()
	}
}

func openDB(t *testing.T, path string) (*os.File, int64) {
	t.Helper()
	f, err := os.Open(path)
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.Close() })
	info, err := f.Stat()
	require.NoError(t, err)
	return f, info.Size() - info.Size()%SectorSize
}

func TestExcessPrefixesAreCountedInRest(t *testing.T) {
	r := newReport(t.TempDir())
	for i := range 3 * maxPrefixes {
		key := fmt.Appendf(nil, "/p/%d/k", i)
		require.NoError(t, r.keys.put(key, keyState{prefix: r.prefixes.number(key), bytes: 10}))
	}
	f, err := r.finish(nil)
	require.NoError(t, err)
	require.Equal(t, Count{Keys: 3 * maxPrefixes, Bytes: 30 * maxPrefixes}, f.Keys)
	require.Len(t, f.Prefixes, maxPrefixes)
	require.Equal(t, int64(2*maxPrefixes), f.Rest.Keys)
}

func TestCompareWithALiveList(t *testing.T) {
	path := snapshots.Take(t, snapshots.V36, snapshots.Plain)
	list := func(keys ...string) iter.Seq2[[]byte, error] {
		return func(yield func([]byte, error) bool) {
			for _, k := range keys {
				if !yield([]byte(k), nil) {
					return
				}
			}
		}
	}
	keys := []string{"flat", "/registry/pods/ns-1/p-1", "/registry/pods/ns-3/p-3", "/new/one/k", "/new/one/l", ""}
	for _, limit := range []int{counterLimit, 0, 361} {
		r := newReport(t.TempDir())
		r.keys.limit = limit
		f, size := openDB(t, path)
		_, err := walk(t.Context(), f, size, r.addEntry)
		require.NoError(t, err)
		facts, err := r.finish(list(keys...))
		require.NoError(t, err)
		d := facts.Difference
		require.Equal(t, Change{
			Keys: 3, Prefixes: map[string]int64{"/new/one": 2, "/registry/pods": 1},
		}, d.Vanish, "includes a key that is deleted in the snapshot")
		require.Equal(t, facts.Keys.Keys-2, d.Appear.Keys)
		require.Zero(t, d.Appear.Prefixes[""], "flat is in both")

		later := Comparison{report: r}
		require.NoError(t, later.Add([]byte("/new/one/m")))
		d, err = later.Difference()
		require.NoError(t, err)
		require.Equal(t, map[string]int64{"/new/one": 3, "/registry/pods": 1}, d.Vanish.Prefixes, "a key after the facts")
		later.Close()
	}
	failed := func(yield func([]byte, error) bool) { yield(nil, context.DeadlineExceeded) }
	_, err := Inspect(t.Context(), path, Options{Compare: failed})
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

func TestBumpEntriesAreNotKeys(t *testing.T) {
	r := newReport(t.TempDir())
	k := make([]byte, revisionSize)
	binary.BigEndian.PutUint64(k, 77)
	k[8] = '_'
	require.NoError(t, r.addEntry([]byte(bucketKey), k, []byte{}, 0))
	f, err := r.finish(nil)
	require.NoError(t, err)
	require.Zero(t, f.Keys.Keys)
	require.Equal(t, int64(77), f.Revision)
}
