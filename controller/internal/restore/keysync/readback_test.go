package keysync

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestTheReadBackOfManyLongKeysIsBounded(t *testing.T) {
	const objects = 400
	ctx := t.Context()
	server := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	for from := 0; from < objects; from += 100 {
		var puts []clientv3.Op
		for i := from; i < from+100; i++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("%sconfigmaps/shop/%03d\xff%s", prefix, i, strings.Repeat("x", 1000)), "value"))
		}
		_, err := server.Txn(ctx).Then(puts...).Commit()
		require.NoError(t, err)
	}
	snapshot := open(t, server)
	space := dial(t, server)
	_, err := server.Delete(ctx, prefix, clientv3.WithPrefix())
	require.NoError(t, err)

	planned, err := New(space, snapshot, prefix).planWrites(ctx)
	require.NoError(t, err)
	require.Equal(t, objects, planned.Count())
	require.Len(t, planned.Objects, maxPlannedBytes/len(planned.Objects[0].Key))

	result, err := readBack(ctx, space, prefix, planned)
	require.NoError(t, err)
	require.Equal(t, len(planned.Objects), result.Deleted.Count)
	require.Equal(t, planned.Unlisted, result.Unread)
	require.NotEmpty(t, result.Deleted.Names)
	require.LessOrEqual(t, len(strings.Join(result.Deleted.Names, ", ")), maxNamedBytes)
}
