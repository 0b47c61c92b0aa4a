package mirror

import (
	"context"
	"errors"
	"io"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// maxWindow bounds the memory of the decompressor, whatever an object's header asks for.
const maxWindow = 2 * window

// Reader streams the snapshot of a copy. It never returns more bytes than the manifest records, and it returns the last of them only once
// the object and the snapshot have their recorded checksums. It is not safe for concurrent use.
//
// It is also a store.Reader with that one object under any key, so that package artifact can download from it.
type Reader struct {
	start func() (*download, io.Reader, error)
	key   string
	want  Object

	encrypted *download
	plain     *zstd.Decoder
	sum       *digest
	err       error // final
}

var _ store.Reader = (*Reader)(nil)

// Read returns a reader for the snapshot that a manifest describes. It sends no request yet. The caller must close it.
func (b Bucket) Read(ctx context.Context, m Manifest, identities []age.Identity) *Reader {
	key := b.DataKey(m.Name)
	return &Reader{key: key, want: m.Snapshot, sum: newDigest(), start: func() (*download, io.Reader, error) {
		encrypted, err := b.download(ctx, key, m.Data)
		if err != nil {
			return nil, nil, err
		}
		compressed, err := decrypt(key, encrypted, identities)
		if errors.Is(err, ErrWrongKey) && len(identities) > 0 {
			err = damaged(key, "it is not encrypted for the key of its manifest")
		}
		return encrypted, compressed, encrypted.explain(err)
	}}
}

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (int, error) {
	if r.err == nil && r.plain == nil {
		r.err = r.open()
	}
	if r.err != nil {
		return 0, r.err
	}
	n, err := r.plain.Read(p[:min(int64(len(p)), r.want.SizeBytes-r.sum.size)])
	_, _ = r.sum.Write(p[:n])
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		r.err = r.undecodable(err)
	case err != nil, r.sum.size == r.want.SizeBytes:
		r.err = r.verdict()
	}
	if r.err != nil && !errors.Is(r.err, io.EOF) {
		return 0, r.err
	}
	return n, nil
}

func (r *Reader) open() (err error) {
	var compressed io.Reader
	if r.encrypted, compressed, err = r.start(); err != nil {
		return err
	}
	// With a concurrency of 1, the decoder works only within Read, and one block at a time.
	r.plain, err = zstd.NewReader(compressed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false),
		zstd.WithDecoderMaxWindow(maxWindow), zstd.WithDecoderMaxMemory(maxWindow))
	return err
}

// verdict returns io.EOF if the stream ends here, with the recorded size and checksum.
func (r *Reader) verdict() error {
	n, err := r.plain.Read(make([]byte, 1))
	switch {
	case n > 0:
		return damaged(r.key, "it decompresses to more than the recorded %d bytes", r.want.SizeBytes)
	case !errors.Is(err, io.EOF):
		return r.undecodable(err)
	case r.sum.size != r.want.SizeBytes || r.sum.checksum() != r.want.Checksum:
		return damaged(r.key, "it contains %d bytes with %s, but the manifest records %d with %s",
			r.sum.size, r.sum.checksum(), r.want.SizeBytes, r.want.Checksum)
	}
	// age has read the object to its end, so this is the download's verdict.
	if _, err := r.encrypted.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		return r.undecodable(err)
	}
	return io.EOF
}

func (r *Reader) undecodable(err error) error {
	return r.encrypted.explain(damaged(r.key, "decoding failed after %d bytes: %v", r.sum.size, err))
}

// Close frees the connection and the decompressor.
func (r *Reader) Close() error {
	if r.plain != nil {
		r.plain.Close()
	}
	if r.encrypted != nil {
		r.encrypted.close()
	}
	r.plain, r.encrypted, r.err = nil, nil, io.ErrClosedPipe
	return nil
}

// Head implements store.Reader.
func (r *Reader) Head(context.Context, string) (store.Info, error) {
	return store.Info{Size: r.want.SizeBytes}, nil
}

// Get implements store.Reader. The stream cannot seek: at the offset where the previous one was closed, it continues, and at any other
// offset or after an error it decodes from the start again. A new stream replaces the previous one.
func (r *Reader) Get(ctx context.Context, _ string, at store.Range) (io.ReadCloser, error) {
	if r.err != nil || r.sum.size > at.Offset {
		_ = r.Close()
		r.sum, r.err = newDigest(), nil
	}
	stream := readerFunc(func(p []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return r.Read(p)
	})
	if _, err := io.CopyN(io.Discard, stream, at.Offset-r.sum.size); err != nil {
		return nil, err
	}
	return io.NopCloser(stream), nil
}

type readerFunc func([]byte) (int, error)

// Read implements io.Reader.
func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
