package verifier

import (
	"context"
	"errors"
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
	w, err := v.Scratch.Open(ctx, source.SizeBytes)
	if err != nil {
		return Verified{}, err
	}
	defer func() { _ = w.Close() }()
	file := artifact.File{Path: w.Path(streamedFile)}
	if err := writeFile(ctx, file.Path, stream); err != nil {
		return Verified{}, err
	}
	if file.Sums, err = artifact.HashFile(ctx, file.Path); err != nil {
		return Verified{}, err
	}
	if err := file.Sums.Check(artifact.Record{}); err != nil {
		return Verified{}, err
	}
	facts, err := artifact.Inspect(ctx, file.Path, artifact.Options{DatabaseBytes: file.Sums.DatabaseSize()})
	if err != nil {
		return Verified{}, err
	}
	w.Keep()
	verified := verifiedOf(file, facts)
	return verified, artifact.Upload(ctx, to, source.Key, owner, artifact.Prepared{
		Path: file.Path, SizeBytes: verified.SizeBytes, Checksum: verified.Checksum,
	})
}

func writeFile(ctx context.Context, path string, stream func(context.Context, io.Writer) error) error {
	out, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(stream(ctx, out), out.Close())
}
