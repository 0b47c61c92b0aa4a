package keysync

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// racingSpace lets another client write before each transaction.
type racingSpace struct {
	etcd.KeySpace
	race func()
}

func (s racingSpace) Write(ctx context.Context, writes []etcd.Write) (int64, error) {
	s.race()
	return s.KeySpace.Write(ctx, writes)
}

func TestAddOnlyKeepsAnObjectThatIsCreatedDuringTheWrite(t *testing.T) {
	const lost, recreated = prefix + "configmaps/shop/a", prefix + "configmaps/shop/b"
	ctx, s := t.Context(), snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	put := func(key, value string) { _, err := s.Put(ctx, key, value); require.NoError(t, err) }
	put(lost, "then")
	put(recreated, "then")
	snapshot := open(t, s)
	_, err := s.Delete(ctx, prefix, clientv3.WithPrefix())
	require.NoError(t, err)

	syncer := New(racingSpace{dial(t, s), func() { put(recreated, "now") }}, snapshot, prefix)
	require.NoError(t, syncer.limitTo(checkpoint.Selection{AddOnly: true}))
	_, err = syncer.Write(ctx, true)
	require.NoError(t, err)
	values, _ := dump(t, s)
	require.Equal(t, map[string]string{lost: "then", recreated: "now"}, values)
}
