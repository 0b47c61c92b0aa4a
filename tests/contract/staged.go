package contract

import (
	"context"
	"errors"
	"fmt"
	"os"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// bump is added to the revision of the staged snapshot. It exceeds any revision that the clients here have seen.
const bump = 1_000_000

// stageSnapshot stores a staged snapshot as the product does for a restore, and returns its key.
func (l *fixture) stageSnapshot(ctx context.Context, s *savedSnapshot) (key string, err error) {
	dir, err := os.MkdirTemp("", "prepared-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	folder, err := scratch.New(dir, 0, 1)
	if err != nil {
		return "", err
	}
	w, err := folder.Open(ctx, 0)
	if err != nil {
		return "", err
	}
	defer func() { _ = w.Close() }()
	content, _, err := l.object(ctx, s.key)
	if err != nil {
		return "", err
	}
	file := artifact.File{Path: w.Path("snapshot.db")}
	if err := os.WriteFile(file.Path, content, 0o600); err != nil {
		return "", err
	}
	if file.Sums, err = artifact.HashFile(ctx, file.Path); err != nil {
		return "", err
	}
	facts, err := file.Inspect(ctx, database.Options{})
	if err != nil {
		return "", err
	}
	made, err := artifact.Prepare(ctx, file, facts, artifact.PrepareOptions{Workspace: w, Tools: artifact.Tools{Dir: l.Bin}, Bump: bump})
	if err != nil {
		return "", err
	}
	if content, err = os.ReadFile(made.Path); err != nil {
		return "", err
	}
	key = l.ns + "/prepared.db"
	return key, l.store(ctx, key, content, nil)
}

func stagedSnapshotRestores(ctx context.Context, l *fixture) error {
	s, err := l.saved(ctx)
	if err != nil {
		return err
	}
	key, err := l.stageSnapshot(ctx, s)
	if err != nil {
		return err
	}
	c, err := l.restore(ctx, key, 2)
	if err != nil {
		return err
	}
	if err := errors.Join(l.waitHealthy(ctx, c), l.checkData(ctx, s.revision+bump)); err != nil {
		return err
	}
	answer, err := l.resumeWatch(ctx, s.last, l.Patience)
	if err == nil && !errors.Is(answer.Err(), rpctypes.ErrCompacted) {
		err = fmt.Errorf("the resumed watch is not cancelled for compaction but returns %+v", answer)
	}
	return err
}
