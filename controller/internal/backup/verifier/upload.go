package verifier

import (
	"context"
	"io"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
)

// streamedFile holds a snapshot on its way from the member to the object store.
const streamedFile = "streamed.db"

// Store verifies a snapshot that a member streams, and uploads it as the source's object. owner is the UID of the
// object that requested the snapshot. The source's size is only an estimate of the database size.
func (v *Verifier) Store(
	ctx context.Context, namespace, owner string, source location.Source, stream func(context.Context, io.Writer) error,
) (snapshotinfo.Verified, error) {
	bucket, err := v.openStoreWithFreshCredentials(ctx, namespace, source)
	if err != nil {
		return snapshotinfo.Verified{}, err
	}
	space, err := v.Workers.Workspace(ctx, source.SizeBytes)
	if err != nil {
		return snapshotinfo.Verified{}, err
	}
	defer func() { _ = space.Close() }()

	file, err := os.OpenFile(space.Path(streamedFile), os.O_CREATE|os.O_RDWR|os.O_TRUNC, 0o600)
	if err != nil {
		return snapshotinfo.Verified{}, err
	}
	defer func() { _ = file.Close() }()
	if err := stream(ctx, file); err != nil {
		return snapshotinfo.Verified{}, err
	}

	var description artifact.Description
	err = v.Workers.Read(ctx, namespace, func() (err error) {
		// Describe verifies the snapshot. No Backup records a size or a checksum for it yet.
		noExpectedSums := artifact.Record{}
		description, err = artifact.Describe(ctx, file, noExpectedSums, space.Dir)
		return err
	})
	if err != nil {
		return snapshotinfo.Verified{}, err
	}

	// The upload only reads the file, so the workspace gives up its slot and its reserved space.
	space.Keep()
	verified := verifiedOf(description.SizeBytes, description.Checksum, description.Facts)
	upload := artifact.Prepared{Path: file.Name(), SizeBytes: description.SizeBytes, Checksum: description.Checksum}
	return verified, artifact.Upload(ctx, bucket, source.Key, owner, upload)
}
