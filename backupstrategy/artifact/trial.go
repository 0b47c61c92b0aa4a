package artifact

import (
	"context"
	"errors"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

const (
	trialName = "trial.db"
	dataName  = "data"
)

// tryEtcdutl checks that etcdutl accepts the snapshot, because the first member of a restored cluster depends on that.
//
// etcdutl gets the snapshot without its keys and leases. It would check only their pages and revisions, which Inspect
// and checkStructure do too. With them, it would copy and sync the whole file, and then walk through it several times.
func (o PrepareOptions) tryEtcdutl(ctx context.Context, f File, revision int64) (err error) {
	trial := File{Path: o.Workspace.Path(trialName)}
	defer func() { err = errors.Join(err, os.RemoveAll(trial.Path), os.RemoveAll(o.Workspace.Path(dataName))) }()

	size, err := copyWithoutKeys(ctx, f.Path, trial.Path, revision)
	if err != nil {
		return err
	}
	if err := o.Workspace.Need(size); err != nil {
		return err
	}
	return Unpack(ctx, o.Workspace, trial, o.Tools, o.Minor, dataName)
}

func copyWithoutKeys(ctx context.Context, from, to string, revision int64) (size int64, err error) {
	err = withFiles(from, to, func(in, out *os.File) error {
		builder, err := database.NewBuilder(out, revision)
		if err != nil {
			return err
		}
		defer func() { _ = builder.Close() }()

		if _, err := builder.Start(ctx, in); err != nil {
			return err
		}
		size = builder.Size()
		return builder.Finish()
	})
	return size, err
}

// withFiles opens one file and creates another, for the duration of a call.
func withFiles(from, to string, use func(in, out *os.File) error) error {
	in, err := os.Open(from)
	if err != nil {
		return scratch.Failed(err)
	}
	defer func() { _ = in.Close() }()

	out, err := os.OpenFile(to, os.O_CREATE|os.O_RDWR|os.O_TRUNC, 0o600)
	if err != nil {
		return scratch.Failed(err)
	}
	return errors.Join(use(in, out), scratch.Failed(out.Close()))
}
