package artifact

import (
	"bytes"
	"encoding/binary"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// Prepare shows etcdutl no keys, so our own checks must find what etcdutl would refuse in them.
func TestDamagedKeysThatEtcdutlRefusesAreNotStaged(t *testing.T) {
	const revisions = 200
	const headerSize, elementSize, separatorOffset = 16, 16, 8
	le := binary.LittleEndian

	for name, damage := range map[string]func(file, branch []byte){
		"a negative sub revision": func(file, _ []byte) {
			second := append(binary.BigEndian.AppendUint64(nil, 2), '_')
			file[bytes.Index(file, second)+len(second)] = 0x80
		},
		// The keys are still in order. But a write to that child makes bbolt list both of its versions.
		"a branch key below its child's first key": func(_, branch []byte) {
			count := int(le.Uint16(branch[10:]))
			last := branch[headerSize+(count-1)*elementSize:]
			last[le.Uint32(last)+separatorOffset]--
		},
		"an empty branch key": func(_, branch []byte) { le.PutUint32(branch[headerSize+4:], 0) },
	} {
		t.Run(name, func(t *testing.T) {
			w := workspace(t)
			f := File{Path: w.Path("damaged.db")}
			buildDatabase(t, f.Path, revisions)
			file := snapshots.ReadFile(t, f.Path)
			damage(file, firstBranchPage(t, file))
			require.NoError(t, os.WriteFile(f.Path, file, 0o600))

			err := runTool(t.Context(), w.Dir, snapshots.Tool(t, "etcdutl-"+snapshots.V36New),
				"snapshot", "restore", f.Path, "--skip-hash-check", "--data-dir", t.TempDir(),
				"--bump-revision", "1000", "--mark-compacted")
			require.ErrorContains(t, err, "exit status 2", "etcdutl panics")

			facts, err := database.Inspect(t.Context(), f.Path, database.Options{})
			if err == nil {
				options := PrepareOptions{Workspace: w, Tools: tools(t), Bump: million}
				require.NotPanics(t, func() { _, err = Prepare(t.Context(), f, facts, options) })
			}
			require.Equal(t, backupsv1alpha1.ReasonArtifactBroken, fault.ReasonOf(err, ""), err)
		})
	}
}

// buildDatabase writes a database with one entry for each revision.
func buildDatabase(t *testing.T, path string, revisions int64) {
	t.Helper()
	err := withFiles(snapshots.Take(t, snapshots.V36, snapshots.Plain), path, func(in, out *os.File) error {
		builder, err := database.NewBuilder(out, revisions)
		require.NoError(t, err)
		_, err = builder.Start(t.Context(), in)
		require.NoError(t, err)
		for main := int64(1); main <= revisions; main++ {
			entry := database.AppendEntry(nil, []byte("key"), []byte("value"), 1, main, main)
			require.NoError(t, builder.Add(database.Revision{Main: main, Entry: entry}))
		}
		return builder.Finish()
	})
	require.NoError(t, err)
}

func firstBranchPage(t *testing.T, file []byte) []byte {
	t.Helper()
	const pageSize, flagsOffset, flagBranch = 4096, 8, 1
	for at := 0; at < len(file); at += pageSize {
		if file[at+flagsOffset] == flagBranch {
			return file[at : at+pageSize]
		}
	}
	t.Fatal("the database has no branch page")
	return nil
}
