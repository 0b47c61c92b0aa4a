package verifier

import (
	"context"
	"io"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// streamedFile holds a snapshot between the member and the object store.
const streamedFile = "streamed.db"

// Store verifies a snapshot that a member streams, and uploads it as the source's object. owner is the UID of the requesting object. The
// source's size is an estimate of the database size.
func (v *Verifier) Store(
	ctx context.Context, namespace, owner string, source location.Source, stream func(context.Context, io.Writer) error,
) (Verified, error) {
	to, err := v.storeWithFreshCredentials(ctx, namespace, source)
	if err != nil {
		return Verified{}, err
	}
	w, err := v.Workers.Workspace(ctx, source.SizeBytes)
	if err != nil {
		return Verified{}, err
	}
	defer func() { _ = w.Close() }()
	f, err := os.OpenFile(w.Path(streamedFile), os.O_CREATE|os.O_RDWR|os.O_TRUNC, 0o600)
	if err != nil {
		return Verified{}, err
	}
	defer func() { _ = f.Close() }()
	if err := stream(ctx, f); err != nil {
		return Verified{}, err
	}
	var d artifact.Description
	err = v.Workers.Read(ctx, namespace, func() (err error) {
		d, err = artifact.Describe(ctx, f, artifact.Record{}, w.Dir)
		return err
	})
	if err != nil {
		return Verified{}, err
	}
	w.Keep()
	file := artifact.Prepared{Path: f.Name(), SizeBytes: d.SizeBytes, Checksum: d.Checksum}
	return verifiedOf(d.SizeBytes, d.Checksum, d.Facts), artifact.Upload(ctx, to, source.Key, owner, file)
}
