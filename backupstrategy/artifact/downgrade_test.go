package artifact

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

var downgrading = snapshots.Content{Name: "downgrading", Fill: func(ctx context.Context, s *etcdserver.Server) error {
	if _, err := s.Put(ctx, "/a/b", "c"); err != nil {
		return err
	}
	_, err := s.Downgrade(ctx, clientv3.DowngradeEnable, "3.5.0")
	return err
}}

// A member that starts during a downgrade keeps the older cluster version, and other members of its own version cannot join it.
func TestPrepareCancelsDowngrade(t *testing.T) {
	w := workspace(t)
	f := load(t, w, snapshots.Take(t, snapshots.V36, downgrading))
	facts, err := database.Inspect(t.Context(), f.Path, database.Options{})
	require.NoError(t, err)
	require.Contains(t, string(snapshots.ReadFile(t, f.Path)), `"enabled":true`)
	p, err := Prepare(t.Context(), f, facts, PrepareOptions{Workspace: w, Tools: tools(t), Bump: million, Minor: "3.6"})
	require.NoError(t, err)
	requireConsistent(t, p, facts)

	s := snapshots.Start(t, snapshots.V36, restore(t, p.Path, snapshots.V36, false))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, snapshots.AwaitVersion(ctx, s, snapshots.V36))
	status, err := s.Status(ctx, s.Endpoints()[0])
	require.NoError(t, err)
	require.False(t, status.DowngradeInfo.GetEnabled())
}
