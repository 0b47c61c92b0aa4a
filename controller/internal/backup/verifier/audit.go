package verifier

import (
	"context"
	"fmt"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/overlay"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// LogDirectory opens the change logs beside a snapshot, to record or delete a base.
func (v *Verifier) LogDirectory(ctx context.Context, namespace string, source location.Source) (changelog.Directory, error) {
	bucket, err := v.storeWithFreshCredentials(ctx, namespace, source)
	if err != nil {
		return nil, err
	}
	return changelog.Beside(bucket, source.Key), nil
}

// Audit downloads two bases, and compares the first plus the log with the second. It calls start for the log once it has
// scratch space. Verifications and copies to mirrors continue meanwhile. It returns context.Canceled if other work needs the space.
func (v *Verifier) Audit(
	ctx context.Context, namespace string, previous, next location.Source,
	start func(context.Context) (overlay.Log, changelog.FilterVersion, error),
) (d overlay.Difference, err error) {
	ctx, w, err := v.Scratch.BorrowSpare(ctx, previous.SizeBytes+2*next.SizeBytes)
	if err != nil {
		return d, err
	}
	defer func() {
		if err != nil && ctx.Err() != nil {
			err = ctx.Err() // whatever failed, it says nothing about the log
		}
		_ = w.Close()
	}()
	log, filter, err := start(ctx)
	if err != nil {
		return d, err
	}
	var files [2]*os.File
	for i, source := range []location.Source{previous, next} {
		if files[i], err = os.Create(w.Path(fmt.Sprintf("base-%d.db", i))); err != nil {
			return d, scratch.Failed(err)
		}
		defer func() { _ = files[i].Close() }()
		from, err := v.store(ctx, namespace, source)
		if err != nil {
			return d, err
		}
		wanted := artifact.Record{SizeBytes: source.SizeBytes, Checksum: source.Checksum}
		if err := artifact.Download(ctx, from, source.Key, wanted, files[i]); err != nil {
			return d, err
		}
	}
	return overlay.Audit(ctx, files[0], files[1], log, overlay.Options{SpillDir: w.Dir, Reserve: w.Need, Filter: filter})
}

// LogArchive opens the change logs beside a snapshot in the primary store, for reading.
func (v *Verifier) LogArchive(ctx context.Context, namespace string, source location.Source) (changelog.Archive, error) {
	from, err := v.store(ctx, namespace, source)
	if err != nil {
		return nil, err
	}
	return changelog.Beside(from, source.Key), nil
}
