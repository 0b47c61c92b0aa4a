package artifact

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func tools(t testing.TB) Tools {
	t.Helper()
	return Tools{Dir: filepath.Dir(snapshots.Tool(t, "etcdutl-"+snapshots.V36))}
}

func workspace(t testing.TB) *scratch.Workspace {
	t.Helper()
	s, err := scratch.New(t.TempDir(), 0, 1)
	require.NoError(t, err)
	w, err := s.Open(t.Context(), 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = w.Close() })
	return w
}

// load puts a snapshot into a workspace as Fetch does.
func load(t testing.TB, w *scratch.Workspace, path string) File {
	t.Helper()
	require.NoError(t, os.WriteFile(w.Path(scratch.SnapshotName), snapshots.ReadFile(t, path), 0o600))
	sums, err := HashFile(t.Context(), w.Path(scratch.SnapshotName))
	require.NoError(t, err)
	require.NoError(t, sums.Check(Record{}))
	return File{Path: w.Path(scratch.SnapshotName), Sums: sums}
}
