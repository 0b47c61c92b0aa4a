package stores

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// twoParts fills etcd so that its snapshot has two parts, also after compression.
var twoParts = snapshots.Content{Name: "two parts", Fill: func(ctx context.Context, s *etcdserver.Server) error {
	for i := range int64(6) {
		if _, err := s.Put(ctx, fmt.Sprint("/registry/secrets/", i), string(storetest.Noise(1<<20+i))); err != nil {
			return err
		}
	}
	return nil
}}

func takeSnapshot(t *testing.T) []byte {
	return snapshots.ReadFile(t, snapshots.Take(t, snapshots.V36, twoParts))
}

func checksumOf(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }

func (s *target) testBackup(t *testing.T) {
	snapshot := takeSnapshot(t)
	key := s.root + "backup/nightly.db"
	require.NoError(t, s.TakesFromOperator(t.Context(), key))

	s.uploadAsOperator(t, key, snapshot)
	s.fetch(t, key, snapshot, newWorkspace(t))
	s.purge(t, key)
}

// testRestore stages a snapshot as the method Replace does, and downloads it as the first member does.
func (s *target) testRestore(t *testing.T) {
	const jobUID = "restore"
	ctx := t.Context()
	snapshot := takeSnapshot(t)
	key := s.root + "restore/nightly.db"
	require.NoError(t, s.Put(ctx, key, storetest.Content(snapshot)))

	workspace := newWorkspace(t)
	file := s.fetch(t, key, snapshot, workspace)
	facts, err := file.Inspect(ctx, database.Options{})
	require.NoError(t, err)
	tools := artifact.Tools{Dir: filepath.Dir(snapshots.Tool(t, "etcdutl-"+snapshots.V36))}
	options := artifact.PrepareOptions{Workspace: workspace, Tools: tools, Bump: 1}
	staged, err := artifact.Prepare(ctx, file, facts, options)
	require.NoError(t, err)
	require.Greater(t, staged.SizeBytes, int64(partSize))

	stagedKey := artifact.PreparedKey(key, jobUID)
	require.NoError(t, s.Takes(ctx, stagedKey))
	require.NoError(t, artifact.Upload(ctx, s, stagedKey, jobUID, staged))
	require.Equal(t, staged.Checksum, checksumOf(s.downloadAsOperator(t, stagedKey, staged.SizeBytes)))
	s.purge(t, stagedKey)
}

// fetch downloads and verifies a snapshot.
func (s *target) fetch(t *testing.T, key string, snapshot []byte, workspace *scratch.Workspace) artifact.File {
	record := artifact.Record{SizeBytes: int64(len(snapshot)), Checksum: checksumOf(snapshot)}
	file, err := artifact.Fetch(t.Context(), s, key, record, workspace)
	require.NoError(t, err)
	return file
}

// purge deletes an object as retention does. The product accepts that a bucket can only hide it.
func (s *target) purge(t *testing.T, key string) {
	err := s.Purge(t.Context(), key)
	if errors.As(err, new(*store.HiddenError)) {
		t.Logf("a deletion frees no space: %v", err)
	} else {
		require.NoError(t, err)
	}
	_, err = s.Head(t.Context(), key)
	require.ErrorIs(t, err, store.ErrNotFound)
}

func newWorkspace(t *testing.T) *scratch.Workspace {
	folder, err := scratch.New(t.TempDir(), 0, 1)
	require.NoError(t, err)
	workspace, err := folder.Open(t.Context(), 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = workspace.Close() })
	return workspace
}
