package mirror

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"

	"filippo.io/age"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Open decrypts the manifest of a copy. The version is the manifest's recorded version ID, or empty.
//
// If that version is missing or cannot be decrypted, Open tries the other versions, newest first. Even a locked bucket
// accepts new versions and delete markers, which can hide the real manifest.
func (b Bucket) Open(ctx context.Context, n Name, version string, identities []age.Identity) (Manifest, error) {
	manifest, firstErr := b.openVersion(ctx, n, version, identities)
	if firstErr == nil {
		return manifest, nil
	}
	if !anotherVersionMayHelp(firstErr) {
		return Manifest{}, firstErr
	}

	key := b.ManifestKey(n)
	for listed, err := range b.Store.ListVersions(ctx, key) {
		if isTerminal(err) {
			// The store does not list versions. The first error tells the user more than this error does.
			continue
		}
		if err != nil {
			return Manifest{}, err
		}
		untried := listed.Version != "" && listed.Version != version
		if listed.Key != key || !untried {
			continue
		}

		manifest, err := b.openVersion(ctx, n, listed.Version, identities)
		if isTerminal(err) {
			continue
		}
		return manifest, err
	}
	return Manifest{}, firstErr
}

// anotherVersionMayHelp reports whether an error concerns only the version of the manifest that was read.
func anotherVersionMayHelp(err error) bool {
	unreadable := errors.Is(err, ErrDamaged) || errors.Is(err, ErrWrongKey)
	return unreadable || errors.Is(err, store.ErrNotFound)
}

// openVersion downloads, decrypts and parses one version of a manifest.
func (b Bucket) openVersion(
	ctx context.Context, name Name, version string, identities []age.Identity,
) (Manifest, error) {
	key := b.ManifestKey(name)
	info, err := b.headVersionOrCurrent(ctx, key, version)
	if err != nil {
		return Manifest{}, err
	}
	if info.Size > maxManifestBytes {
		return Manifest{}, damaged(key, "it has %d bytes, but a manifest has at most %d", info.Size, maxManifestBytes)
	}

	body, err := b.Store.Get(ctx, key, store.Range{Version: info.Version})
	if err != nil {
		return Manifest{}, err
	}
	defer func() { _ = body.Close() }()
	encrypted, err := io.ReadAll(io.LimitReader(body, maxManifestBytes))
	if err != nil {
		return Manifest{}, err
	}

	plain, err := decrypt(key, bytes.NewReader(encrypted), identities)
	if err != nil {
		return Manifest{}, err
	}
	text, err := io.ReadAll(plain)
	if err != nil {
		return Manifest{}, damaged(key, "it was changed or truncated")
	}
	return parseManifest(key, name, text)
}

// parseManifest decodes a manifest, and checks that it belongs to the named copy. It drops the errors of the JSON
// decoder, because they could quote the decrypted text.
func parseManifest(key string, name Name, text []byte) (Manifest, error) {
	var header struct{ Kind, APIVersion string }
	if err := json.Unmarshal(text, &header); err != nil {
		return Manifest{}, damaged(key, "it is not a manifest")
	}
	if header.Kind != Kind || header.APIVersion != APIVersion {
		return Manifest{}, fault.Terminalf(backupsv1alpha1.ReasonBackupUnreadable,
			"%s: unsupported kind %.63q of %.63q: this release reads only %q of %q; use a newer one",
			key, header.Kind, header.APIVersion, Kind, APIVersion)
	}

	const invalidManifest = "it is not a valid manifest"
	var manifest Manifest
	if err := json.Unmarshal(text, &manifest); err != nil {
		return Manifest{}, damaged(key, invalidManifest)
	}
	if manifest.Snapshot.SizeBytes <= 0 || !checksumPattern.MatchString(manifest.Snapshot.Checksum) {
		return Manifest{}, damaged(key, invalidManifest)
	}
	if manifest.Name != name {
		return Manifest{}, damaged(key, "it is the manifest of another copy")
	}
	return manifest, nil
}
