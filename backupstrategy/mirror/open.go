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

// Open decrypts the manifest of a copy. The version is its recorded version ID, or empty. If that manifest is missing or cannot be
// decrypted, Open tries its other versions, newest first: a locked bucket still accepts new versions and delete markers.
func (b Bucket) Open(ctx context.Context, n Name, version string, identities []age.Identity) (Manifest, error) {
	key := b.ManifestKey(n)
	m, err := b.open(ctx, n, version, identities)
	if !errors.Is(err, store.ErrNotFound) && !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrWrongKey) {
		return m, err
	}
	for listed, listErr := range b.Store.ListVersions(ctx, key) {
		if listErr != nil && fault.ClassOf(listErr) != fault.Terminal {
			return Manifest{}, listErr
		}
		if listErr != nil || listed.Key != key || listed.Version == "" || listed.Version == version {
			continue // the first error says more than one from a store that lists no versions
		}
		if m, otherErr := b.open(ctx, n, listed.Version, identities); otherErr == nil || fault.ClassOf(otherErr) != fault.Terminal {
			return m, otherErr
		}
	}
	return Manifest{}, err
}

func (b Bucket) open(ctx context.Context, n Name, version string, identities []age.Identity) (Manifest, error) {
	key := b.ManifestKey(n)
	info, err := b.locate(ctx, key, version)
	if err != nil {
		return Manifest{}, err
	}
	if info.Size > maxManifest {
		return Manifest{}, damaged(key, "it has %d bytes, but a manifest has at most %d", info.Size, maxManifest)
	}
	body, err := b.Store.Get(ctx, key, store.Range{Version: info.Version})
	if err != nil {
		return Manifest{}, err
	}
	defer func() { _ = body.Close() }()
	sealed, err := io.ReadAll(io.LimitReader(body, maxManifest))
	if err != nil {
		return Manifest{}, err
	}
	plain, err := decrypt(key, bytes.NewReader(sealed), identities)
	if err != nil {
		return Manifest{}, err
	}
	text, err := io.ReadAll(plain)
	if err != nil {
		return Manifest{}, damaged(key, "it was changed or truncated")
	}
	return parseManifest(key, n, text)
}

// parseManifest drops the decoder's errors, which could quote plaintext.
func parseManifest(key string, n Name, text []byte) (Manifest, error) {
	var header struct{ Kind, APIVersion string }
	if json.Unmarshal(text, &header) != nil {
		return Manifest{}, damaged(key, "it is not a manifest")
	}
	if header.Kind != Kind || header.APIVersion != APIVersion {
		return Manifest{}, fault.Terminalf(backupsv1alpha1.ReasonBackupUnreadable,
			"%s: unsupported kind %.63q of %.63q: this release reads only %q of %q; use a newer one",
			key, header.Kind, header.APIVersion, Kind, APIVersion)
	}
	var m Manifest
	switch err := json.Unmarshal(text, &m); {
	case err != nil, m.Snapshot.SizeBytes <= 0, !checksum.MatchString(m.Snapshot.Checksum):
		return Manifest{}, damaged(key, "it is not a valid manifest")
	case m.Name != n:
		return Manifest{}, damaged(key, "it is the manifest of another copy")
	}
	return m, nil
}
