package mirror

import (
	"context"
	"errors"
	"io"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// maxDecoderWindow limits the memory of the decompressor, whatever an object's header asks for.
const maxDecoderWindow = 2 * maxEncoderWindow

// Reader streams the snapshot of a copy. It never returns more bytes than the manifest records. It returns the last
// bytes only after both the object and the snapshot have matched their recorded checksums. It is not safe for
// concurrent use.
//
// Reader is also a store.Reader that serves the snapshot under any key, so that package artifact can download from it.
type Reader struct {
	// startDownload starts to read the object from its beginning, as Bucket.downloadAndDecrypt does.
	startDownload func() (*download, io.Reader, error)
	key           string
	// want has the recorded size and checksum of the snapshot.
	want Object

	// encrypted and decoder are nil until the first Read, and after Close.
	encrypted *download
	decoder   *zstd.Decoder
	// decoded has the size and the checksum of the part of the snapshot that has been decoded so far.
	decoded *digest
	// finalErr ends the stream: every further Read returns it. It is io.EOF after an intact snapshot.
	finalErr error
}

var _ store.Reader = (*Reader)(nil)

// Read returns a reader for the snapshot that a manifest describes. It sends no request yet. The caller must close the
// reader.
func (b Bucket) Read(ctx context.Context, m Manifest, identities []age.Identity) *Reader {
	key := b.DataKey(m.Name)
	return &Reader{
		startDownload: func() (*download, io.Reader, error) {
			return b.downloadAndDecrypt(ctx, key, m.Data, identities)
		},
		key:     key,
		want:    m.Snapshot,
		decoded: newDigest(),
	}
}

// downloadAndDecrypt starts to download an encrypted snapshot, and returns the download and its decrypted content,
// which is still compressed. If decryption fails, it returns the download too, so that the caller can close it.
func (b Bucket) downloadAndDecrypt(
	ctx context.Context, key string, want Object, identities []age.Identity,
) (*download, io.Reader, error) {
	encrypted, err := b.newDownload(ctx, key, want)
	if err != nil {
		return nil, nil, err
	}

	compressed, err := decrypt(key, encrypted, identities)
	if errors.Is(err, ErrWrongKey) && len(identities) > 0 {
		// These identities have decrypted the manifest, so they must fit the snapshot too.
		err = damaged(key, "it is not encrypted for the key of its manifest")
	}
	return encrypted, compressed, encrypted.ownErrorOr(err)
}

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (int, error) {
	if r.finalErr == nil && r.decoder == nil {
		r.finalErr = r.open()
	}
	if r.finalErr != nil {
		return 0, r.finalErr
	}

	remaining := r.want.SizeBytes - r.decoded.size
	n, err := r.decoder.Read(p[:min(int64(len(p)), remaining)])
	_, _ = r.decoded.Write(p[:n])
	if isReadFailure(err) {
		r.finalErr = r.decodingError(err)
	} else if errors.Is(err, io.EOF) || r.decoded.size == r.want.SizeBytes {
		r.finalErr = r.verifyEnd()
	}

	if isReadFailure(r.finalErr) {
		// The bytes of this call are withheld, so that a caller never gets the whole of a damaged snapshot.
		return 0, r.finalErr
	}
	return n, nil
}

func (r *Reader) open() error {
	encrypted, compressed, err := r.startDownload()
	r.encrypted = encrypted
	if err != nil {
		return err
	}

	r.decoder, err = NewDecoder(compressed)
	return err
}

// NewDecoder returns a decompressor for what Encode has compressed. The caller must close it.
func NewDecoder(compressed io.Reader) (*zstd.Decoder, error) {
	// With a concurrency of 1, the decoder works only within Read, and on one block at a time.
	return zstd.NewReader(compressed,
		zstd.WithDecoderConcurrency(1),
		zstd.WithDecoderLowmem(false),
		zstd.WithDecoderMaxWindow(maxDecoderWindow),
		zstd.WithDecoderMaxMemory(maxDecoderWindow),
	)
}

// verifyEnd returns io.EOF if the stream ends here, and has the recorded size and checksum. Otherwise it returns what
// is wrong with the stream.
func (r *Reader) verifyEnd() error {
	extraBytes, err := r.decoder.Read(make([]byte, 1))
	if extraBytes > 0 {
		return damaged(r.key, "it decompresses to more than the recorded %d bytes", r.want.SizeBytes)
	}
	if !errors.Is(err, io.EOF) {
		return r.decodingError(err)
	}
	if r.decoded.size != r.want.SizeBytes || r.decoded.checksum() != r.want.Checksum {
		return damaged(r.key, "it contains %d bytes with %s, but the manifest records %d with %s",
			r.decoded.size, r.decoded.checksum(), r.want.SizeBytes, r.want.Checksum)
	}

	// The decryption has read the object to its end. One more read therefore returns io.EOF exactly if the encrypted
	// object has its recorded checksum too.
	if _, err := r.encrypted.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		return r.decodingError(err)
	}
	return io.EOF
}

// decodingError reports that the copy cannot be decoded, unless a failure of the download has caused that.
func (r *Reader) decodingError(cause error) error {
	return r.encrypted.ownErrorOr(damaged(r.key, "decoding failed after %d bytes: %v", r.decoded.size, cause))
}

// Close frees the connection and the decompressor.
func (r *Reader) Close() error {
	if r.decoder != nil {
		r.decoder.Close()
	}
	if r.encrypted != nil {
		r.encrypted.close()
	}
	r.decoder = nil
	r.encrypted = nil
	r.finalErr = io.ErrClosedPipe
	return nil
}

// Head implements store.Reader.
func (r *Reader) Head(context.Context, string) (store.Info, error) {
	return store.Info{Size: r.want.SizeBytes}, nil
}

// Get implements store.Reader. A new stream replaces the previous stream.
//
// The decoder cannot seek, so Get reaches the offset by discarding bytes. It continues from where the previous stream
// stopped. For an earlier offset, or after an error, it decodes from the start again.
func (r *Reader) Get(ctx context.Context, _ string, at store.Range) (io.ReadCloser, error) {
	streamEnded := r.finalErr != nil
	passedOffset := r.decoded.size > at.Offset
	if streamEnded || passedOffset {
		_ = r.Close()
		r.decoded = newDigest()
		r.finalErr = nil
	}

	stream := readerFunc(func(p []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return r.Read(p)
	})
	if _, err := io.CopyN(io.Discard, stream, at.Offset-r.decoded.size); err != nil {
		return nil, err
	}
	return io.NopCloser(stream), nil
}

// readerFunc turns a function into an io.Reader.
type readerFunc func([]byte) (int, error)

// Read implements io.Reader.
func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
