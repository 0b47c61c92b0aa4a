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

// The user metadata of a manifest repeats the facts that are not secret, so that a copy can be adopted and checked
// without a private key.
const (
	// metadataAttempt is a random value that both objects of one write share. A later, interrupted write may have
	// replaced the snapshot but not the manifest. The two values then differ.
	metadataAttempt      = "cozy-etcd-attempt"
	metadataChecksum     = "cozy-etcd-checksum"
	metadataDataVersion  = "cozy-etcd-data-version"
	metadataDataSize     = "cozy-etcd-data-size"
	metadataDataChecksum = "cozy-etcd-data-checksum"
	metadataSummary      = "cozy-etcd-summary"
)

// The window is how far back the compressor looks, and so about the memory that a decompressor needs. A small snapshot
// gets a small window.
const (
	maxEncoderWindow = 8 << 20
	minEncoderWindow = 128 << 10
)

// Request is a copy to write.
type Request struct {
	Name Name
	// Snapshot is the verified plaintext. The caller has computed its size and checksum, and Write checks only the
	// size again.
	Snapshot  io.Reader
	SizeBytes int64
	// Checksum has the form sha256:<hex>.
	Checksum string

	Backup     backupstrategy.Manifest
	Recovery   json.RawMessage
	Recipients []age.Recipient
	Lock       store.Lock
	// Replace writes the copy even if Stat finds it. Use it after Check or Read has found the copy damaged.
	Replace bool
}

// Write stores a copy in bounded memory. If the copy already exists, Write returns it, and does not read the snapshot.
// Write can be repeated after any interruption. It deletes nothing, except an upload of its own that it could not lock.
func (b Bucket) Write(ctx context.Context, r Request) (Stored, error) {
	if _, err := ParseName(r.Name.String()); err != nil {
		return Stored{}, err
	}
	r.Checksum = strings.ToLower(r.Checksum)
	if r.SizeBytes <= 0 || !checksumPattern.MatchString(r.Checksum) {
		return Stored{}, fmt.Errorf("copy %s: the snapshot's size %d or checksum %q is invalid",
			r.Name, r.SizeBytes, r.Checksum)
	}

	if !r.Replace {
		existing, err := b.Stat(ctx, r.Name)
		if err == nil {
			return existing, nil
		}
		missingOrDamaged := errors.Is(err, store.ErrNotFound) || errors.Is(err, ErrDamaged)
		if !missingOrDamaged {
			return Stored{}, err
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

// writeData uploads the snapshot, while a goroutine compresses and encrypts it into a pipe.
func (b Bucket) writeData(ctx context.Context, request Request, attempt string) (Object, error) {
	pipeReader, pipeWriter := io.Pipe()
	encoderDone := make(chan struct{})
	go func() {
		defer close(encoderDone)
		_ = pipeWriter.CloseWithError(encodeSnapshot(pipeWriter, request))
	}()

	cancelCloseOnDone := context.AfterFunc(ctx, func() { _ = pipeReader.Close() })
	defer func() {
		cancelCloseOnDone()
		_ = pipeReader.Close()
		// The caller may close the snapshot next, so the goroutine must have stopped reading it.
		<-encoderDone
	}()

	key := b.DataKey(request.Name)
	bodyDigest := newDigest()
	data, err := b.uploadAndConfirm(ctx, key, bodyDigest, store.Upload{
		Body:     io.TeeReader(pipeReader, bodyDigest),
		Metadata: map[string]string{metadataAttempt: attempt},
		Lock:     request.Lock,
	})
	if lockErr, ok := errors.AsType[*lockFailedError](err); ok {
		b.discardUnlocked(ctx, key, lockErr.version)
	}
	return data, err
}

// encodeSnapshot compresses and encrypts the snapshot of a request.
func encodeSnapshot(to io.Writer, request Request) error {
	write := func(compressor io.Writer) error { return copySnapshot(compressor, request) }
	return Encode(to, request.Recipients, encoderWindowFor(request.SizeBytes), write)
}

// Encode compresses and encrypts the snapshot that write produces. The compressor's window has a power of two bytes.
func Encode(to io.Writer, recipients []age.Recipient, window int, write func(io.Writer) error) error {
	encrypter, err := age.Encrypt(to, recipients...)
	if err != nil {
		return fmt.Errorf("encrypt the snapshot: %w", err)
	}
	compressor, err := zstd.NewWriter(encrypter,
		zstd.WithWindowSize(window),
		zstd.WithEncoderConcurrency(2),
	)
	if err != nil {
		return fmt.Errorf("compress the snapshot: %w", err)
	}

	copyErr := write(compressor)
	closeErr := compressor.Close()
	if err := errors.Join(copyErr, closeErr); err != nil {
		// The error is not wrapped, because a wrapped io.EOF would look like the end of the stream to the upload.
		return fmt.Errorf("compress the snapshot: %v", err) //nolint:errorlint // see above
	}
	return encrypter.Close()
}

// encoderWindowFor returns the smallest window that covers a snapshot, up to maxEncoderWindow.
func encoderWindowFor(snapshotBytes int64) int {
	window := minEncoderWindow
	for window < maxEncoderWindow && int64(window) < snapshotBytes {
		window *= 2
	}
	return window
}

// copySnapshot passes the snapshot of a request to a compressor, and checks the snapshot's size.
func copySnapshot(compressor io.Writer, request Request) error {
	// The extra byte reveals a snapshot that is too long.
	size, err := io.Copy(compressor, io.LimitReader(request.Snapshot, request.SizeBytes+1))
	if err != nil {
		return err
	}
	if size != request.SizeBytes {
		return fmt.Errorf("the snapshot does not have the %d bytes that were verified", request.SizeBytes)
	}
	return nil
}

// writeManifest uploads the manifest of a copy whose snapshot has been stored as data.
func (b Bucket) writeManifest(ctx context.Context, request Request, attempt string, data Object) (Object, error) {
	manifest := Manifest{
		Kind:       Kind,
		APIVersion: APIVersion,
		Name:       request.Name,
		Data:       data,
		Snapshot:   Object{SizeBytes: request.SizeBytes, Checksum: request.Checksum},
		Backup:     request.Backup,
		Recovery:   request.Recovery,
	}
	encrypted, err := encryptManifest(manifest, request.Recipients)
	if err != nil {
		return Object{}, fmt.Errorf("write the manifest of copy %s: %w", request.Name, err)
	}

	bodyDigest := digestOf(encrypted.Bytes())
	metadata := map[string]string{
		metadataAttempt:      attempt,
		metadataChecksum:     bodyDigest.checksum(),
		metadataSummary:      summaryOf(request.Backup),
		metadataDataSize:     strconv.FormatInt(data.SizeBytes, 10),
		metadataDataChecksum: data.Checksum,
	}
	if data.Version != "" {
		metadata[metadataDataVersion] = data.Version
	}

	upload := store.Upload{Body: encrypted, Metadata: metadata, Lock: request.Lock}
	return b.uploadAndConfirm(ctx, b.ManifestKey(request.Name), bodyDigest, upload)
}

func encryptManifest(manifest Manifest, recipients []age.Recipient) (*bytes.Buffer, error) {
	var encrypted bytes.Buffer
	encrypter, err := age.Encrypt(&encrypted, recipients...)
	if err != nil {
		return nil, err
	}

	encodeErr := json.NewEncoder(encrypter).Encode(manifest)
	closeErr := encrypter.Close()
	if err := errors.Join(encodeErr, closeErr); err != nil {
		return nil, err
	}
	if encrypted.Len() > maxManifestBytes {
		return nil, fmt.Errorf("it has %d bytes, but readers accept at most %d", encrypted.Len(), maxManifestBytes)
	}
	return &encrypted, nil
}

// uploadAndConfirm writes an object, and confirms that the store reports its size and its lock. If the lock is missing,
// it tries to set the lock afterwards. The digest must cover the whole body by the time that the upload has read it.
func (b Bucket) uploadAndConfirm(
	ctx context.Context, key string, bodyDigest *digest, upload store.Upload,
) (Object, error) {
	info, err := b.Store.Upload(ctx, key, upload)
	if err != nil {
		return Object{}, err
	}
	if info.Size != bodyDigest.size {
		return Object{}, store.Failed("HEAD "+key, store.ErrUnavailable,
			fmt.Sprintf("the object has %d bytes, but %d were uploaded", info.Size, bodyDigest.size))
	}
	if err := b.ensureLock(ctx, key, info, upload.Lock); err != nil {
		return Object{}, err
	}
	return Object{Version: info.Version, SizeBytes: bodyDigest.size, Checksum: bodyDigest.checksum()}, nil
}
