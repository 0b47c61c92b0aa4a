package mirror

import (
	"context"
	"errors"
	"io"
	"strconv"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// Stat describes a copy from the metadata of its objects, without downloading them. The error wraps store.ErrNotFound
// if there is no manifest. It wraps ErrDamaged if the snapshot is missing, or does not belong to the manifest.
func (b Bucket) Stat(ctx context.Context, n Name) (Stored, error) {
	manifest, err := b.Store.Head(ctx, b.ManifestKey(n))
	if err != nil {
		return Stored{}, err
	}
	stored, ok := storedFromMetadata(n, manifest)
	if !ok {
		return Stored{}, damaged(b.ManifestKey(n), "the object lacks its user metadata")
	}

	data, err := b.headVersionOrCurrent(ctx, b.DataKey(n), stored.Data.Version)
	if errors.Is(err, store.ErrNotFound) {
		return Stored{}, damaged(b.DataKey(n), "the object does not exist")
	}
	if err != nil {
		return Stored{}, err
	}
	sameAttempt := data.Metadata[metadataAttempt] == manifest.Metadata[metadataAttempt]
	if data.Size != stored.Data.SizeBytes || !sameAttempt {
		return Stored{}, damaged(b.DataKey(n), "it is not the object that the manifest describes")
	}
	return stored, nil
}

// storedFromMetadata describes a copy from its manifest's user metadata. It returns false if a value is missing or
// malformed.
func storedFromMetadata(name Name, manifest store.Info) (Stored, bool) {
	metadata := manifest.Metadata
	dataSize, err := strconv.ParseInt(metadata[metadataDataSize], 10, 64)
	if err != nil {
		return Stored{}, false
	}
	manifestChecksum := metadata[metadataChecksum]
	dataChecksum := metadata[metadataDataChecksum]
	if !checksumPattern.MatchString(manifestChecksum) || !checksumPattern.MatchString(dataChecksum) {
		return Stored{}, false
	}

	return Stored{
		Name:     name,
		Manifest: Object{Version: manifest.Version, SizeBytes: manifest.Size, Checksum: manifestChecksum},
		Data:     Object{Version: metadata[metadataDataVersion], SizeBytes: dataSize, Checksum: dataChecksum},
	}, true
}

// Check downloads both objects of a copy, and compares them with the recorded sizes and checksums. It needs no private
// key. The error wraps store.ErrNotFound if an object is missing, and ErrDamaged if an object differs.
func (b Bucket) Check(ctx context.Context, s Stored) error {
	if err := b.checkContent(ctx, b.ManifestKey(s.Name), s.Manifest); err != nil {
		return err
	}
	return b.checkContent(ctx, b.DataKey(s.Name), s.Data)
}

// checkContent downloads an object, and compares it with the wanted size and checksum.
func (b Bucket) checkContent(ctx context.Context, key string, want Object) error {
	content, err := b.newDownload(ctx, key, want)
	if err != nil {
		return err
	}
	defer content.close()

	_, err = io.Copy(io.Discard, content)
	return err
}
