package worker

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// load fetches and inspects a snapshot, as a verification does.
func load(t *testing.T, path string) (*scratch.Workspace, artifact.File, database.Facts) {
	t.Helper()
	folder, err := scratch.New(t.TempDir(), 0, 1)
	require.NoError(t, err)
	w, err := folder.Open(t.Context(), 0)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	m := storetest.NewMemory()
	require.NoError(t, m.Put(t.Context(), "s.db", storetest.Content(snapshots.ReadFile(t, path))))
	file, err := artifact.Fetch(t.Context(), m, "s.db", artifact.Record{}, w)
	require.NoError(t, err)
	facts, err := database.Inspect(t.Context(), file.Path, database.Options{DatabaseBytes: file.Sums.DatabaseSize()})
	require.NoError(t, err)
	return w, file, facts
}

func newTestRestore(t *testing.T) TestRestore {
	t.Helper()
	return TestRestore{Tools: artifact.Tools{Dir: filepath.Dir(snapshots.Tool(t, "etcdutl-"+snapshots.V36))}, Dialer: etcd.NetDialer{}}
}

func TestEtcdGetsTimeForAPartOfAGiB(t *testing.T) {
	require.Equal(t, 2*time.Minute, etcdTimeout(942<<20))
	require.Equal(t, 2*time.Minute, etcdTimeout(1<<30))
	require.Equal(t, 3*time.Minute, etcdTimeout(1<<30+1))
}

// The test restore must report the same as the original etcd, even if authentication is on and the passwords are unknown.
func TestRestoredEtcdMatchesTheOriginal(t *testing.T) {
	for _, version := range []string{snapshots.V36, snapshots.V35} {
		t.Run(version, func(t *testing.T) {
			s := snapshots.Start(t, version, filepath.Join(t.TempDir(), "data"))
			require.NoError(t, snapshots.AwaitVersion(t.Context(), s, version))
			for _, key := range []string{"/a", "/b", "/b", "/c"} {
				_, err := s.Put(t.Context(), key, "value")
				require.NoError(t, err)
			}
			_, err := s.Delete(t.Context(), "/a")
			require.NoError(t, err)
			hash, err := s.HashKV(t.Context(), "http://"+s.Address, 0)
			require.NoError(t, err)
			for _, err := range []error{
				second(s.RoleAdd(t.Context(), "root")), second(s.UserAdd(t.Context(), "root", "secret")),
				second(s.UserGrantRole(t.Context(), "root", "root")),
			} {
				require.NoError(t, err)
			}
			_, err = s.AuthEnable(t.Context())
			require.NoError(t, err)
			w, file, facts := load(t, snapshotAsRoot(t, s.Address))

			got, err := newTestRestore(t).Run(t.Context(), w, file, facts)
			require.NoError(t, err)
			require.Equal(t, TestRestoreResult{Version: got.Version, Revision: 6, Keys: 2, Hash: hash.Hash}, got)
			require.Contains(t, got.Version, facts.Minor())

			facts.Keys.Keys++
			_, err = newTestRestore(t).Run(t.Context(), w, file, facts)
			require.Equal(t, backupsv1alpha1.ReasonDataMismatch, fault.ReasonOf(err, ""), "%v", err)
			d := newTestRestore(t)
			d.Memory = 1 << 20
			_, err = d.Run(t.Context(), w, file, facts)
			require.Equal(t, backupsv1alpha1.ReasonMemoryTooSmall, fault.ReasonOf(err, ""), "%v", err)
		})
	}
}

func second[T any](_ T, err error) error { return err }

// snapshotAsRoot takes a snapshot of an etcd that has authentication on.
func snapshotAsRoot(t *testing.T, address string) string {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{"http://" + address}, Username: "root", Password: "secret"})
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	return snapshots.Of(t, &etcdserver.Server{Client: c})
}
