// Package mirror writes and reads off-site copies of snapshots. A copy is two objects in standard formats:
//
//	PREFIX/NAMESPACE/APPLICATION/LINEAGE/TIME-ID.db.zst.age   the snapshot, compressed with zstd, encrypted with age
//	PREFIX/NAMESPACE/APPLICATION/LINEAGE/TIME-ID.json.age     the manifest, encrypted with age
//
// The change log that follows a copy is under PREFIX/~changelog/, as log.go describes.
//
// The manifest is written last and deleted first, so a copy exists exactly while its manifest does. Only Open, Read and
// ChangeLog need a private key. Anyone who can write to the bucket and knows a public key can forge a copy, because
// encryption does not authenticate the writer.
package mirror

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Suffixes that are appended to a copy's name.
const (
	DataSuffix     = ".db.zst.age"
	ManifestSuffix = ".json.age"
)

// Kind and version of the manifests that this release writes. Readers reject other values and ignore unknown fields.
const (
	Kind       = "EtcdMirrorManifest"
	APIVersion = "cozy-etcd.io/v1"
)

// maxManifestBytes limits the size of an encrypted manifest, and with it the memory of a reader.
const maxManifestBytes = 16 << 20

// Sentinel errors for errors.Is. They are terminal, and have a reason.
var (
	ErrDamaged  = errors.New("the copy is damaged")
	ErrWrongKey = errors.New("no available private key decrypts it")
	ErrLocked   = errors.New("the copy is locked")
)

// Store is what a mirror needs of its bucket.
type Store interface {
	store.Store
	store.Lister
	store.Uploader
	store.Versions
}

// Bucket is the location of a mirror.
type Bucket struct {
	Store Store
	// Prefix may be empty. Slashes at its ends are ignored.
	Prefix string
}

// DataKey returns the key of a copy's snapshot.
func (b Bucket) DataKey(n Name) string { return b.root() + n.String() + DataSuffix }

// ManifestKey returns the key of a copy's manifest.
func (b Bucket) ManifestKey(n Name) string { return b.root() + n.String() + ManifestSuffix }

// root returns the prefix of all keys in the mirror. It is empty, or ends in a slash.
func (b Bucket) root() string {
	prefix := strings.Trim(b.Prefix, "/")
	if prefix == "" {
		return ""
	}
	return prefix + "/"
}

// Object describes the content of an object or a file.
type Object struct {
	// Version is the version ID, in a bucket that keeps versions.
	Version   string `json:"version,omitempty"`
	SizeBytes int64  `json:"sizeBytes"`
	// Checksum covers all bytes, and has the form sha256:<hex>.
	Checksum string `json:"checksum"`
}

// Stored describes the two objects of a copy as the store has them. It contains no secrets.
type Stored struct {
	Name     Name   `json:"name"`
	Data     Object `json:"data"`
	Manifest Object `json:"manifest"`
}

// Manifest describes a copy. Its recovery document contains secrets.
type Manifest struct {
	Kind       string `json:"kind"`
	APIVersion string `json:"apiVersion"`

	// Name ties the manifest to the keys of the copy's two objects. It lacks the prefix, so that a mirror can be moved.
	Name Name `json:"name"`
	// Data describes the encrypted object, and Snapshot describes the file within that object.
	Data     Object `json:"data"`
	Snapshot Object `json:"snapshot"`

	Backup backupstrategy.Manifest `json:"backup"`
	// Recovery is the document with the control planes' keys and specs.
	Recovery json.RawMessage `json:"recovery,omitempty"`
}

// Recipients parses age public keys, and checks that a copy can be encrypted to all of them. Errors never quote a key,
// because it could be a private key.
func Recipients(keys []string) ([]age.Recipient, error) {
	var recipients []age.Recipient
	for i, key := range keys {
		if strings.Contains(strings.ToUpper(key), "AGE-SECRET-KEY-") {
			return nil, fmt.Errorf("recipient %d is a private key and is now exposed: "+
				"create a new pair with age-keygen and use its public key, which begins with age1", i+1)
		}
		parsed, err := age.ParseRecipients(strings.NewReader(strings.TrimSpace(key))) //nolint:staticcheck // X25519 keys stay valid
		if err != nil {
			return nil, fmt.Errorf("recipient %d is not an age public key: "+
				"use the key that age-keygen prints, which begins with age1", i+1)
		}
		recipients = append(recipients, parsed...)
	}

	// Encryption fails if there are no recipients, or if post-quantum and classic keys are mixed.
	if _, err := age.Encrypt(io.Discard, recipients...); err != nil {
		return nil, fmt.Errorf("cannot encrypt to the recipients: %w", err)
	}
	return recipients, nil
}

func damaged(key, format string, args ...any) error {
	detail := fmt.Sprintf(format, args...)
	return fault.Terminalf(backupsv1alpha1.ReasonCopyDamaged, "%s: %w: %s", key, ErrDamaged, detail)
}

// isRefusal reports whether the store has refused a request, for example because the credentials lack a permission.
func isRefusal(err error) bool {
	return errors.Is(err, store.ErrForbidden) || errors.Is(err, store.ErrRefused)
}

// isTerminal reports whether a request has failed in a way that a retry cannot resolve.
func isTerminal(err error) bool {
	return fault.ClassOf(err) == fault.Terminal
}

// decrypt starts to decrypt an object. Errors quote nothing from the object.
func decrypt(key string, encrypted io.Reader, identities []age.Identity) (io.Reader, error) {
	plain, err := age.Decrypt(encrypted, identities...)
	noMatchingKey := len(identities) == 0 || errors.As(err, new(*age.NoIdentityMatchError))
	if noMatchingKey {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonMirrorKeyRequired, "%s: %w", key, ErrWrongKey)
	}
	if err != nil {
		return nil, damaged(key, "it has no valid age header")
	}
	return plain, nil
}
