// Package mirror writes and reads off-site copies of snapshots. A copy is two objects in standard formats:
//
//	PREFIX/NAMESPACE/APPLICATION/LINEAGE/TIME-ID.db.zst.age   the snapshot, compressed with zstd and encrypted with age
//	PREFIX/NAMESPACE/APPLICATION/LINEAGE/TIME-ID.json.age     the manifest, encrypted with age
//
// The change log that follows a copy is under PREFIX/~changelog/: see log.go.
//
// The manifest is written last and deleted first, so a copy exists exactly while its manifest does. Only Open and Read need a private key.
// Anyone who can write the bucket and knows a public key can forge a copy: encryption does not authenticate the writer.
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

// maxManifest bounds the memory for a manifest, encrypted.
const maxManifest = 16 << 20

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
	Store  Store
	Prefix string // may be empty; slashes at its ends are ignored
}

// DataKey returns the key of a copy's snapshot.
func (b Bucket) DataKey(n Name) string { return b.root() + n.String() + DataSuffix }

// ManifestKey returns the key of a copy's manifest.
func (b Bucket) ManifestKey(n Name) string { return b.root() + n.String() + ManifestSuffix }

func (b Bucket) root() string {
	if prefix := strings.Trim(b.Prefix, "/"); prefix != "" {
		return prefix + "/"
	}
	return ""
}

// Object describes the content of an object or a file.
type Object struct {
	Version   string `json:"version,omitempty"` // the version ID, in a bucket that keeps versions
	SizeBytes int64  `json:"sizeBytes"`
	Checksum  string `json:"checksum"` // sha256:<hex> over all bytes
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

	// Name ties the manifest to both keys. It lacks the prefix, so that a mirror can be moved.
	Name Name `json:"name"`
	// Data is the encrypted object, and Snapshot the file within it.
	Data     Object `json:"data"`
	Snapshot Object `json:"snapshot"`

	Backup backupstrategy.Manifest `json:"backup"`
	// Recovery is the document with the control planes' keys and specs.
	Recovery json.RawMessage `json:"recovery,omitempty"`
}

// Recipients parses age public keys, and checks that a copy can be encrypted to all of them. Errors never quote a key, which could be
// private.
func Recipients(keys []string) ([]age.Recipient, error) {
	var all []age.Recipient
	for i, key := range keys {
		if strings.Contains(strings.ToUpper(key), "AGE-SECRET-KEY-") {
			return nil, fmt.Errorf("recipient %d is a private key and is now exposed: "+
				"create a new pair with age-keygen and use its public key, which begins with age1", i+1)
		}
		parsed, err := age.ParseRecipients(strings.NewReader(strings.TrimSpace(key)))
		if err != nil {
			return nil, fmt.Errorf("recipient %d is not an age public key: use the key that age-keygen prints, which begins with age1", i+1)
		}
		all = append(all, parsed...)
	}
	if _, err := age.Encrypt(io.Discard, all...); err != nil { // none, or a mix of post-quantum and classic keys
		return nil, fmt.Errorf("cannot encrypt to the recipients: %w", err)
	}
	return all, nil
}

func damaged(key, format string, args ...any) error {
	return fault.Terminalf(backupsv1alpha1.ReasonCopyDamaged, "%s: %w: %s", key, ErrDamaged, fmt.Sprintf(format, args...))
}

// decrypt starts to decrypt an object. Errors quote nothing from it.
func decrypt(key string, encrypted io.Reader, identities []age.Identity) (io.Reader, error) {
	plain, err := age.Decrypt(encrypted, identities...)
	if len(identities) == 0 || errors.As(err, new(*age.NoIdentityMatchError)) {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonMirrorKeyRequired, "%s: %w", key, ErrWrongKey)
	}
	if err != nil {
		return nil, damaged(key, "it has no valid age header")
	}
	return plain, nil
}
