package keysync

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// lowSnapshotCount makes a padding as short as it can be.
const lowSnapshotCount = "--snapshot-count=1000"

var shortPadding = etcd.PaddingEntries(snapshots.V36, 1000)

func TestALargeWriteStaysNeitherInAMembersMemoryNorInItsNextStart(t *testing.T) {
	const mebibytes = 72
	snapshot := snapshotOfMebibytes(t, mebibytes)
	cases := []struct {
		version     string
		flags       []string
		keepRunning bool
	}{
		{version: snapshots.V36New},
		{version: snapshots.V35, flags: []string{lowSnapshotCount}, keepRunning: true},
	}
	for _, c := range cases {
		t.Run(c.version, func(t *testing.T) {
			data := filepath.Join(t.TempDir(), "data")
			flags := append([]string{"--enable-pprof"}, c.flags...)
			server := startMember(t, c.version, data, flags...)
			w := newObservedWrite(t, []*etcdserver.Server{server}, flags...)
			w.request.KeepRunning = c.keepRunning
			w.beforeTransaction = func() {
				if w.transactions == mebibytes-1 {
					assert.Less(t, liveHeap(t, server), 60<<20, "during the write")
				}
			}

			require.Equal(t, mebibytes, w.run(snapshot))
			// The last 24 MiB follow the last padding during the write.
			assert.Less(t, liveHeap(t, server), 24<<20, "after the write")
			server.Stop()
			assert.Less(t, liveHeap(t, startMember(t, c.version, data, flags...)), 24<<20, "after the next start")
		})
	}
}

func TestASmallWriteIsNotPaddedEvenIfResumed(t *testing.T) {
	server := startMember(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	w := newObservedWrite(t, []*etcdserver.Server{server})
	w.request.Resumed = true
	require.Equal(t, 4, w.run(snapshotOfMebibytes(t, 4)))
	require.Zero(t, w.paddedEntries)
}

func TestAResumedWritePadsFirstAndAFailedPaddingContinues(t *testing.T) {
	server := startMember(t, snapshots.V36, filepath.Join(t.TempDir(), "data"), lowSnapshotCount)
	for i := range 12 {
		putAll(t, server, strings.Repeat("x", 1<<20), configMapKey(i))
	}
	putAll(t, server, "then", configMapKey(100))
	snapshot := open(t, server)
	putAll(t, server, "now", configMapKey(100))

	w := newObservedWrite(t, []*etcdserver.Server{server}, lowSnapshotCount)
	w.request.Resumed = true
	w.beforePortion = func() error {
		if w.paddedEntries == entriesPerWait {
			w.beforePortion = nil
			return assert.AnError
		}
		return nil
	}
	w.beforeTransaction = func() { require.Equal(t, shortPadding, w.paddedEntries) }
	require.Equal(t, 1, w.run(snapshot))
}

func TestAChangeLogSeesNothingOfAPaddingWithAuthenticationEnabled(t *testing.T) {
	const mebibytes = 10
	ctx := t.Context()
	server := startMember(t, snapshots.V36New, filepath.Join(t.TempDir(), "data"), lowSnapshotCount)
	w := newObservedWrite(t, []*etcdserver.Server{server}, lowSnapshotCount)
	first := statusOfMember(t, server).Header.Revision + 1
	_, err := server.UserAdd(ctx, "root", rootPassword)
	require.NoError(t, err)
	_, err = server.UserGrantRole(ctx, "root", etcd.RootRole)
	require.NoError(t, err)
	_, err = server.AuthEnable(ctx)
	require.NoError(t, err)
	auth := map[string]any{"enabled": true, "rootCredentialsSecretRef": map[string]any{"name": "root"}}
	w.request.Cluster.Object["spec"] = map[string]any{"auth": auth}

	require.Equal(t, mebibytes, w.run(snapshotOfMebibytes(t, mebibytes)))
	require.Equal(t, shortPadding, w.paddedEntries)
	last, err := w.space.Write(ctx, []etcd.Write{{Key: []byte("/neighbor/key")}})
	require.NoError(t, err)
	require.Equal(t, first+mebibytes, last)

	// The writer of a change log uses this client.
	root := redirect(etcd.Target{User: "root", Password: rootPassword}, server.Address)
	member, err := watch.Dial(ctx, etcd.Resolver{}, root)
	require.NoError(t, err)
	defer func() { _ = member.Close() }()
	var keys []string
	for batch, err := range member.Watch(ctx, last-1) {
		require.NoError(t, err)
		for _, event := range batch.Events {
			keys = append(keys, string(event.Kv.Key))
		}
		if len(keys) >= 2 {
			break
		}
	}
	require.Equal(t, []string{configMapKey(mebibytes - 1), "/neighbor/key"}, keys)
}

func TestAPaddingKeepsTheKeyThatItNamesAndWorksInAFullEtcd(t *testing.T) {
	ctx := t.Context()
	server := startMember(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	putAll(t, server, "kept", "/a/key")
	before := statusOfMember(t, server)
	_, err := pb.NewMaintenanceClient(server.ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, MemberID: before.Header.MemberId, Alarm: pb.AlarmType_NOSPACE,
	})
	require.NoError(t, err)

	require.NoError(t, dial(t, server).Pad(ctx, "/a/key", 200))
	after := statusOfMember(t, server)
	require.GreaterOrEqual(t, after.RaftIndex, before.RaftIndex+200)
	require.Equal(t, before.Header.Revision, after.Header.Revision)
}

func TestALargeWriteAndAFollowerThatIsSlowOrDown(t *testing.T) {
	c := startThreeMembers(t, lowSnapshotCount)
	newWrite := func(t *testing.T) *observedWrite {
		_, err := c.servers[0].Delete(t.Context(), prefix, clientv3.WithPrefix())
		require.NoError(t, err)
		w := newObservedWrite(t, c.servers, lowSnapshotCount)
		w.runner.UnavailableTimeout = time.Second
		return w
	}
	small := snapshotOfMebibytes(t, 10)

	t.Run("the write waits before and during a padding", func(t *testing.T) {
		w := newWrite(t)
		c.hold(t)
		w.beforePortion = func() error {
			w.beforePortion = nil
			c.hold(t)
			return nil
		}
		var waits []string
		w.onFailure = func(err error) {
			if c.heldID.Load() != "" && strings.Contains(err.Error(), "member m2 has not caught up") {
				waits = append(waits, fmt.Sprintf("%d MiB, %d entries", w.transactions, w.paddedEntries))
				c.release()
			}
		}

		require.Equal(t, 50, w.run(snapshotOfMebibytes(t, 50)))
		require.Equal(t, []string{"48 MiB, 0 entries", "48 MiB, 2500 entries"}, waits)
		require.Zero(t, c.databaseCopies.Load())
	})

	t.Run("the last padding leaves it behind", func(t *testing.T) {
		w := newWrite(t)
		c.hold(t)
		defer c.release()
		require.Equal(t, 10, w.run(small))
		require.Equal(t, shortPadding, w.paddedEntries)
	})

	t.Run("a member that goes down is waited for once", func(t *testing.T) {
		w := newWrite(t)
		ctx := t.Context()
		require.NoError(t, w.dial(ctx))
		lag := w.newLagCheck()
		c.servers[2].Stop()

		require.NoError(t, lag.await(ctx, allMembers))
		require.Equal(t, map[string]bool{"m2.etcd.tenant.svc": true}, lag.down)
		lag.timeout = time.Hour
		require.NoError(t, lag.await(ctx, allMembers))
	})
}

func TestTheViewIsClosedOnceItsWatchLags(t *testing.T) {
	server, snapshot := startWithOneDifference(t)
	stall := func(*pb.WatchResponse) error {
		<-t.Context().Done()
		return nil
	}
	r := newTestRestore(t, runnerFor(server, serveFaultyWatch(t, server, stall)), snapshot, Request{Prefix: prefix})
	require.NoError(t, r.beginStep())

	for range maxLagRevisions + 1 {
		putAll(t, server, "busy", "/neighbor/key")
	}
	require.Eventually(t, func() bool { return !r.syncer.view.isOpen() }, 30*time.Second, 10*time.Millisecond)
	_, _, closedBy := r.syncer.view.state()
	require.ErrorContains(t, closedBy, "129 revisions behind")
	require.EqualValues(t, 1, r.write())
}
