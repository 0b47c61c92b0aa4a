// Package private reads and writes the objects of a private store, in the formats of a mirror. In an encrypted folder,
// a snapshot is compressed with zstd and encrypted with age. The objects of a change log are only encrypted, because
// segments are compressed already.
package private

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"strconv"
	"strings"
	"sync"

	"filippo.io/age"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
)

// The user metadata of an encrypted snapshot.
const (
	// metadataSize is the size of the plain snapshot.
	metadataSize = "cozy-etcd-size"
	// metadataAttempt is a random value, because two encryptions of one snapshot differ.
	metadataAttempt = "cozy-etcd-attempt"
)

// maxHeaderBytes bounds the header that age writes for one recipient.
const maxHeaderBytes = 4 << 10

// ErrWrongIdentity means that no identity decrypts an object. It says nothing about the object's content.
var ErrWrongIdentity = errors.New("no identity in the private store's Secret decrypts it")

// Store is a bucket whose Get and Put decrypt and encrypt the snapshots and change logs in encrypted folders. All other
// objects pass unchanged, so a Store without Keys serves a store that is not private. Listings show the stored sizes.
type Store struct {
	*s3.Store
	Keys Keys
}

// format is how the content of an object is stored.
type format int

const (
	plain format = iota
	encryptedSnapshot
	encryptedLog
)

func formatOf(key string) format {
	if folder, _, inLog := strings.CutLast(key, "/changelog/"); inLog && (backupstrategy.Destination{Prefix: folder}).Encrypted() {
		return encryptedLog
	}
	if _, _, isSnapshot := backupstrategy.SnapshotNameOf(key); isSnapshot && (backupstrategy.S3Object{Key: key}).Encrypted() {
		return encryptedSnapshot
	}
	return plain
}

// Head implements store.Reader. For an encrypted snapshot it reports the plain size, and fails unless an identity
// decrypts that snapshot.
func (s Store) Head(ctx context.Context, key string) (store.Info, error) {
	info, err := s.Store.Head(ctx, key)
	if err != nil || formatOf(key) != encryptedSnapshot {
		return info, err
	}
	if size, err := strconv.ParseInt(info.Metadata[metadataSize], 10, 64); err == nil {
		info.Size = size
		return info, s.CheckIdentity(ctx, key)
	}

	// A tool that copies a bucket may drop the user metadata.
	snapshot, err := s.Get(ctx, key, store.Range{ETag: info.ETag})
	if err != nil {
		return store.Info{}, err
	}
	defer func() { _ = snapshot.Close() }()
	info.Size, err = io.Copy(io.Discard, snapshot)
	return info, err
}

// Get implements store.Reader. It reaches an offset in an encrypted object by decoding all that precedes it.
func (s Store) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	return Decompressed{Reader: Decrypted{Store: s}}.Get(ctx, key, r)
}

// Put implements store.Store.
func (s Store) Put(ctx context.Context, key string, content store.Content) error {
	if formatOf(key) != plain && s.Keys.Recipient == nil {
		return fmt.Errorf("%s is in an encrypted folder, but its store is not private", key)
	}
	switch formatOf(key) {
	case encryptedSnapshot:
		return s.putSnapshot(ctx, key, content)
	case encryptedLog:
		return s.putLogObject(ctx, key, content)
	default:
		return s.Store.Put(ctx, key, content)
	}
}

func (s Store) putLogObject(ctx context.Context, key string, content store.Content) error {
	encrypting, err := age.EncryptReader(io.NewSectionReader(content.Body, 0, content.Size), s.Keys.Recipient)
	if err != nil {
		return err
	}
	// One buffer of the final size, because the writer of change logs limits its memory by the sizes of segments.
	const bytesPerTagByte = 4 << 10
	encrypted := bytes.NewBuffer(make([]byte, 0, content.Size+content.Size/bytesPerTagByte+maxHeaderBytes))
	size, err := encrypted.ReadFrom(encrypting)
	if err != nil {
		return err
	}
	return s.Store.Put(ctx, key, store.Content{Body: bytes.NewReader(encrypted.Bytes()), Size: size})
}

// putSnapshot uploads a snapshot while a goroutine encodes it into a pipe.
func (s Store) putSnapshot(ctx context.Context, key string, content store.Content) error {
	encoded, pipe := io.Pipe()
	var encoder sync.WaitGroup
	encoder.Go(func() {
		_ = pipe.CloseWithError(s.Encode(pipe, func(to io.Writer) error {
			_, err := io.Copy(to, io.NewSectionReader(content.Body, 0, content.Size))
			return err
		}))
	})
	defer encoder.Wait()
	defer func() { _ = encoded.Close() }()

	metadata := snapshotMetadata(content.Size)
	maps.Copy(metadata, content.Metadata)
	_, err := s.Upload(ctx, key, store.Upload{Body: encoded, Metadata: metadata})
	return err
}

// Encode compresses and encrypts the snapshot that write produces, for PutEncoded.
func (s Store) Encode(to io.Writer, write func(io.Writer) error) error {
	// The controller encodes several snapshots at once, so the window is smaller than that of a mirror's copy.
	const window = 2 << 20
	return mirror.Encode(to, []age.Recipient{s.Keys.Recipient}, window, write)
}

// PutEncoded stores the result of Encode. plainBytes is the size of the snapshot in it.
func (s Store) PutEncoded(ctx context.Context, key string, encoded *io.SectionReader, plainBytes int64) error {
	return s.Store.Put(ctx, key, store.Content{Body: encoded, Size: encoded.Size(), Metadata: snapshotMetadata(plainBytes)})
}

func snapshotMetadata(plainBytes int64) map[string]string {
	return map[string]string{metadataSize: strconv.FormatInt(plainBytes, 10), metadataAttempt: rand.Text()}
}

// CheckIdentity reads the header of an encrypted object, and fails unless an identity decrypts it.
func (s Store) CheckIdentity(ctx context.Context, key string) error {
	decrypted, err := s.decrypt(ctx, key, store.Range{End: maxHeaderBytes})
	if err != nil {
		return err
	}
	return decrypted.Close()
}

// CheckRemovable fails for an object that no identity decrypts. The administrator may still have its identity and lack
// the current one, so that this object is all that they can restore.
func (s Store) CheckRemovable(ctx context.Context, key string) error {
	if formatOf(key) == plain {
		return nil
	}
	err := s.CheckIdentity(ctx, key)
	if errors.Is(err, store.ErrNotFound) || errors.Is(err, errUndecodable) {
		return nil
	}
	return err
}

// Purge implements store.Purger. It keeps an object that fails CheckRemovable.
func (s Store) Purge(ctx context.Context, key string) error {
	if err := s.CheckRemovable(ctx, key); err != nil {
		return err
	}
	return s.Store.Purge(ctx, key)
}
