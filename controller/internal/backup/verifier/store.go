package verifier

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// streamed is the file that a snapshot is written to on its way from a member to the store.
const streamed = "streamed.db"

// Store keeps a snapshot that a member streams, as the source's object, once it was read whole and proven. Owner is the UID of whoever asks for it. The source's size is
// about that of the database.
func (p *Prover) Store(ctx context.Context, namespace, owner string, source location.Source, stream func(context.Context, io.Writer) error) (Verified, error) {
	if err := p.Credentials.Refresh(ctx, namespace, backupstrategy.Destination{
		Endpoint: source.Endpoint, Region: source.Region, ForcePathStyle: source.ForcePathStyle, CredentialsSecretName: source.CredentialsSecretName,
	}); err != nil {
		return Verified{}, err
	}
	to, err := p.store(ctx, namespace, source)
	if err != nil {
		return Verified{}, err
	}
	w, err := p.Scratch.Open(ctx, source.SizeBytes)
	if err != nil {
		return Verified{}, err
	}
	defer func() { _ = w.Close() }()
	file := artifact.File{Path: w.Path(streamed)}
	if err := write(ctx, file.Path, stream); err != nil {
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
	proven := proofOf(file, facts)
	return proven, artifact.Upload(ctx, to, source.Key, owner, artifact.Prepared{Path: file.Path, SizeBytes: proven.SizeBytes, Checksum: proven.Checksum})
}

func write(ctx context.Context, path string, stream func(context.Context, io.Writer) error) error {
	out, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(stream(ctx, out), out.Close())
}
