package artifact

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestPreparingInPlaceRestoresTheSameDatabaseAsEtcdutl(t *testing.T) {
	for _, version := range []string{snapshots.V35, snapshots.V36} {
		for _, content := range []snapshots.Content{snapshots.Plain, snapshots.Loose} {
			t.Run(content.Name+" of "+version, func(t *testing.T) {
				snapshot := snapshots.Take(t, version, content)
				want := filepath.Join(t.TempDir(), "data")
				out, err := exec.CommandContext(t.Context(), snapshots.Tool(t, "etcdutl-"+version),
					"snapshot", "restore", snapshot, "--data-dir", want,
					"--bump-revision", strconv.Itoa(million), "--mark-compacted").CombinedOutput()
				require.NoError(t, err, string(out))

				w := workspace(t)
				f := load(t, w, snapshot)
				before, err := os.Stat(f.Path)
				require.NoError(t, err)
				facts, err := f.Inspect(t.Context(), database.Options{})
				require.NoError(t, err)
				if content.Name == snapshots.Plain.Name {
					facts.InUseBytes = facts.DatabaseBytes // Its free pages stay.
				}
				options := PrepareOptions{Workspace: w, Tools: tools(t), Bump: million, InPlace: true}
				p, err := Prepare(t.Context(), f, facts, options)
				require.NoError(t, err)

				after, err := os.Stat(p.Path)
				require.NoError(t, err)
				require.True(t, os.SameFile(before, after), "the snapshot was copied")
				requireConsistent(t, p, facts)
				require.Equal(t, entriesOf(t, want), entriesOf(t, restore(t, p.Path, version, false)))
			})
		}
	}
}

// entriesOf checks the database of a data directory with bbolt, and returns the entries of all its buckets.
func entriesOf(t *testing.T, dataDir string) map[string]string {
	t.Helper()
	db, err := bbolt.Open(filepath.Join(dataDir, "member", "snap", "db"), 0o600, nil)
	require.NoError(t, err)
	defer func() { _ = db.Close() }()

	entries := map[string]string{}
	require.NoError(t, db.View(func(tx *bbolt.Tx) error {
		require.NoError(t, <-tx.Check())
		return tx.ForEach(func(name []byte, bucket *bbolt.Bucket) error {
			return bucket.ForEach(func(key, value []byte) error {
				entries[string(name)+"/"+string(key)] = string(value)
				return nil
			})
		})
	}))
	return entries
}
