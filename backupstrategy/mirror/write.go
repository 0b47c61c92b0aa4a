package mirror

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// The user metadata of a manifest repeats what is not secret, so that a copy can be adopted and checked without a private key.
const (
	// metadataAttempt is random, and on both objects. It tells a manifest's own data from that of a later, interrupted attempt.
	metadataAttempt      = "cozy-etcd-attempt"
	metadataChecksum     = "cozy-etcd-checksum"
	metadataDataVersion  = "cozy-etcd-data-version"
	metadataDataSize     = "cozy-etcd-data-size"
	metadataDataChecksum = "cozy-etcd-data-checksum"
	metadataSummary      = "cozy-etcd-summary"
)

// window is how far back the compressor looks, and so about the memory that a decompressor needs. A small snapshot gets less.
const (
	window    = 8 << 20
	minWindow = 128 << 10
)

// Request is a copy to write.
type Request struct {
	Name Name
	// Snapshot is the verified plaintext. The caller has computed its size and checksum, and Write checks only the size again.
	Snapshot  io.Reader
	SizeBytes int64
	Checksum  string // sha256:<hex>

	Backup     backupstrategy.Manifest
	Recovery   json.RawMessage
	Recipients []age.Recipient
	Lock       store.Lock
	// Replace writes the copy even if Stat finds it, for one that Check or Read has refused.
	Replace bool
}

// Write stores a copy in bounded memory. If the copy already exists, it is adopted, and the snapshot is not read. Write deletes nothing
// but an upload of its own that it could not lock, and can be repeated after any interruption.
func (b Bucket) Write(ctx context.Context, r Request) (Stored, error) {
	if _, err := ParseName(r.Name.String()); err != nil {
		return Stored{}, err
	}
	if r.Checksum = strings.ToLower(r.Checksum); r.SizeBytes <= 0 || !checksum.MatchString(r.Checksum) {
		return Stored{}, fmt.Errorf("copy %s: the snapshot's size %d or checksum %q is invalid", r.Name, r.SizeBytes, r.Checksum)
	}
	if !r.Replace {
		if stored, err := b.Stat(ctx, r.Name); !errors.Is(err, store.ErrNotFound) && !errors.Is(err, ErrDamaged) {
			return stored, err
		}
	}
	if err := b.probeLock(ctx, r); err != nil {
		return Stored{}, err
	}
	attempt := rand.Text()
	data, err := b.writeData(ctx, r, attempt)
	if err != nil {
		return Stored{}, err
	}
	manifest, err := b.writeManifest(ctx, r, attempt, data)
	if err != nil {
		return Stored{}, err
	}
	return Stored{Name: r.Name, Data: data, Manifest: manifest}, nil
}

func (b Bucket) writeData(ctx context.Context, r Request, attempt string) (Object, error) {
	body, w := io.Pipe()
	sum, done := newDigest(), make(chan struct{})
	go func() {
		defer close(done)
		_ = w.CloseWithError(encode(w, r))
	}()
	stop := context.AfterFunc(ctx, func() { _ = body.Close() })
	defer func() {
		stop()
		_ = body.Close()
		<-done // the caller may close the snapshot next
	}()
	key := b.DataKey(r.Name)
	data, err := b.upload(ctx, key, sum, store.Upload{
		Body: io.TeeReader(body, sum), Metadata: map[string]string{metadataAttempt: attempt}, Lock: r.Lock,
	})
	if unlocked, ok := errors.AsType[*lockFailedError](err); ok {
		b.discardUnlocked(ctx, key, unlocked.version)
	}
	return data, err
}

// encode compresses and encrypts the snapshot.
func encode(to io.Writer, r Request) error {
	encrypted, err := age.Encrypt(to, r.Recipients...)
	if err != nil {
		return fmt.Errorf("encrypt the snapshot: %w", err)
	}
	fitting := minWindow
	for fitting < window && int64(fitting) < r.SizeBytes {
		fitting *= 2
	}
	compressed, err := zstd.NewWriter(encrypted, zstd.WithWindowSize(fitting), zstd.WithEncoderConcurrency(2))
	if err != nil {
		return fmt.Errorf("compress the snapshot: %w", err)
	}
	size, err := compressed.ReadFrom(io.LimitReader(r.Snapshot, r.SizeBytes+1))
	if err == nil && size != r.SizeBytes {
		err = fmt.Errorf("the snapshot does not have the %d bytes that were verified", r.SizeBytes)
	}
	if err = errors.Join(err, compressed.Close()); err != nil {
		return fmt.Errorf("compress the snapshot: %v", err) //nolint:errorlint // a wrapped io.EOF would look like the end of the stream
	}
	return encrypted.Close()
}

func (b Bucket) writeManifest(ctx context.Context, r Request, attempt string, data Object) (Object, error) {
	var sealed bytes.Buffer
	w, err := age.Encrypt(&sealed, r.Recipients...)
	if err == nil {
		err = errors.Join(json.NewEncoder(w).Encode(Manifest{
			Kind: Kind, APIVersion: APIVersion, Name: r.Name, Data: data, Snapshot: Object{SizeBytes: r.SizeBytes, Checksum: r.Checksum},
			Backup: r.Backup, Recovery: r.Recovery,
		}), w.Close())
	}
	if err == nil && sealed.Len() > maxManifest {
		err = fmt.Errorf("it has %d bytes, but readers accept at most %d", sealed.Len(), maxManifest)
	}
	if err != nil {
		return Object{}, fmt.Errorf("write the manifest of copy %s: %w", r.Name, err)
	}
	sum := newDigest()
	_, _ = sum.Write(sealed.Bytes())
	metadata := map[string]string{
		metadataAttempt: attempt, metadataChecksum: sum.checksum(), metadataSummary: summaryOf(r.Backup),
		metadataDataSize: strconv.FormatInt(data.SizeBytes, 10), metadataDataChecksum: data.Checksum,
	}
	if data.Version != "" {
		metadata[metadataDataVersion] = data.Version
	}
	return b.upload(ctx, b.ManifestKey(r.Name), sum, store.Upload{Body: &sealed, Metadata: metadata, Lock: r.Lock})
}

// upload writes an object, and confirms its size and lock. The digest covers the body once that has been read.
func (b Bucket) upload(ctx context.Context, key string, sum *digest, u store.Upload) (Object, error) {
	info, err := b.Store.Upload(ctx, key, u)
	switch {
	case err != nil:
		return Object{}, err
	case info.Size != sum.size:
		return Object{}, store.Failed("HEAD "+key, store.ErrUnavailable,
			fmt.Sprintf("the object has %d bytes, but %d were uploaded", info.Size, sum.size))
	}
	if err := b.ensureLock(ctx, key, info, u.Lock); err != nil {
		return Object{}, err
	}
	return Object{Version: info.Version, SizeBytes: sum.size, Checksum: sum.checksum()}, nil
}
