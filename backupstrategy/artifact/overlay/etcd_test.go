package overlay

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

const bump = 1000

var leasedWithAuth = snapshots.Content{Name: "leased with auth", Fill: func(ctx context.Context, s *etcdserver.Server) error {
	if err := snapshots.WithAuth.Fill(ctx, s); err != nil {
		return err
	}
	lease, err := s.Grant(ctx, 3600)
	if err != nil {
		return err
	}
	_, err = s.Put(ctx, "/leased", "x", clientv3.WithLease(lease.ID))
	return err
}}

// The second restore starts from a snapshot of the first, which has the entry and the compaction of a revision bump.
func TestResultStartsInEtcd(t *testing.T) {
	for _, version := range []string{snapshots.V35, snapshots.V36} {
		t.Run(version, func(t *testing.T) {
			ctx := t.Context()
			first, result := restore(t, version, snapshots.Take(t, version, leasedWithAuth),
				fakeLog(20, at(10, put("/x", "1"), put("/y", "2")), at(20, del("/y"))))
			require.Equal(t, []int64{1, 1}, []int64{result.LeasedKeys, result.Leases})
			all, err := first.Get(ctx, "", clientv3.WithFromKey())
			require.NoError(t, err)
			require.EqualValues(t, 20+bump, all.Header.Revision)
			require.Len(t, all.Kvs, 2)
			require.Equal(t, "/a/b/c", string(all.Kvs[0].Key))
			x := all.Kvs[1]
			require.Equal(t, []any{"/x", "1", int64(2), int64(10), int64(7)},
				[]any{string(x.Key), string(x.Value), x.CreateRevision, x.ModRevision, x.Version})
			leases, err := first.Leases(ctx)
			require.NoError(t, err)
			require.Empty(t, leases.Leases)
			_, err = first.Get(ctx, "/x", clientv3.WithRev(15))
			require.ErrorIs(t, err, rpctypes.ErrCompacted, "the result has no history")

			require.NoError(t, snapshots.AwaitVersion(ctx, first, version))
			second, _ := restore(t, version, snapshots.Of(t, first), fakeLog(1030, at(1021, del("/a/b/c"))))
			updated, err := second.Put(ctx, "/x", "3")
			require.NoError(t, err)
			require.EqualValues(t, 1030+bump+1, updated.Header.Revision)
			all, err = second.Get(ctx, "", clientv3.WithFromKey())
			require.NoError(t, err)
			require.Len(t, all.Kvs, 1)
			require.Equal(t, []int64{2, 8}, []int64{all.Kvs[0].CreateRevision, all.Kvs[0].Version})
		})
	}
}

// restore applies a log, stages the result, and starts a server from it. The client is logged in as root.
func restore(t *testing.T, version, snapshot string, log Log) (*etcdserver.Server, Result) {
	t.Helper()
	ctx := t.Context()
	tools := artifact.Tools{Dir: filepath.Dir(snapshots.Tool(t, "etcdutl-"+version))}
	base, w := inWorkspace(t, snapshot, 0)
	before, err := base.Inspect(ctx, database.Options{})
	require.NoError(t, err)
	file, result, err := Apply(ctx, "", base, log, w)
	require.NoError(t, err)
	facts, err := file.Inspect(ctx, database.Options{})
	require.NoError(t, err)
	require.True(t, facts.Auth.Enabled)
	require.Equal(t, before.Auth, facts.Auth)
	require.NotEmpty(t, facts.Members)
	require.Equal(t, before.Members, facts.Members)
	require.Equal(t, []string{before.StorageVersion, before.ClusterVersion}, []string{facts.StorageVersion, facts.ClusterVersion})

	prepared, err := artifact.Prepare(ctx, file, facts, artifact.PrepareOptions{Workspace: w, Tools: tools, Bump: bump})
	require.NoError(t, err)
	require.NoError(t, artifact.Unpack(ctx, w, artifact.File{Path: prepared.Path}, tools, facts.Minor(), "member"))
	s := snapshots.Start(t, version, w.Path("member"))
	require.NoError(t, s.Close())
	s.Client, err = clientv3.New(clientv3.Config{
		Endpoints: []string{"http://" + s.Address}, Username: "root", Password: snapshots.Password, Logger: zap.NewNop(),
	})
	require.NoError(t, err)
	return s, result
}
