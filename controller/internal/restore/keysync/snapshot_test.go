package keysync

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestAPrefixIsReadAtOneRevisionWhileClientsWrite(t *testing.T) {
	server := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	w := newObservedWrite(t, []*etcdserver.Server{server})
	const keys = 100 // several pages, and more than is read ahead
	padding := strings.Repeat(" ", readAheadBytes/16)
	putAll := func(value string) (revision int64) {
		for i := range keys {
			response, err := server.Put(t.Context(), fmt.Sprintf("%sk/%03d", prefix, i), value+padding)
			require.NoError(t, err)
			revision = response.Header.Revision
		}
		return revision
	}
	lease, err := server.Grant(t.Context(), 600)
	require.NoError(t, err)
	_, err = server.Txn(t.Context()).Then(
		clientv3.OpPut(prefix+"events/a", "leased", clientv3.WithLease(lease.ID)),
		clientv3.OpPut(prefix[:len(prefix)-1]+"-neighbor/key", "secret"),
	).Commit()
	require.NoError(t, err)

	// read calls disturb after the first key of all, and returns the last state that was read.
	read := func(disturb func()) (revision int64, values map[string]int) {
		err := w.runner.ReadPrefix(t.Context(), w.request, 0, func(state artifact.ControlPlaneState) error {
			revision, values = state.Revision, map[string]int{}
			for key, err := range state.Keys {
				if err != nil {
					return err
				}
				values[fmt.Sprint(strings.TrimSpace(string(key.Value)), key.Version)]++
				disturb()
				disturb = func() {}
			}
			return nil
		})
		require.NoError(t, err)
		return revision, values
	}

	pinned := putAll("old")
	revision, values := read(func() { putAll("new") })
	require.Equal(t, pinned, revision)
	require.Equal(t, map[string]int{"old1": keys}, values)

	revision, values = read(func() {
		pinned = putAll("compacted")
		_, err := server.Compact(t.Context(), pinned)
		require.NoError(t, err)
	})
	require.Equal(t, pinned, revision, "the read starts over")
	require.Equal(t, map[string]int{"compacted3": keys}, values)

	err = w.runner.ReadPrefix(t.Context(), w.request, smallPrefixBytes+1, nil)
	require.Equal(t, fault.Terminal, fault.ClassOf(err), "a prefix that is known to be large is not read")
}

func TestOnlyASmallShareOfEtcdIsReadAsAPrefix(t *testing.T) {
	require.EqualValues(t, 64<<20, prefixLimit(1<<20))
	require.EqualValues(t, 300<<20, prefixLimit(900<<20))
	require.EqualValues(t, 512<<20, prefixLimit(8<<30))

	endless := func(yield func(etcd.KeyValue, error) bool) {
		for yield(etcd.KeyValue{Key: []byte("k")}, nil) {
			continue
		}
	}
	read := 0
	for _, err := range unleasedKeys(endless, 10*minKeyBytes) {
		if read++; read > 10 {
			require.Equal(t, fault.Terminal, fault.ClassOf(err))
		}
	}
	require.Equal(t, 11, read)
}
