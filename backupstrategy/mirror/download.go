package mirror

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// maxAttemptsWithoutProgress is the number of requests for an object that may fail in a row without delivering a byte.
const maxAttemptsWithoutProgress = 3

// headVersionOrCurrent returns the metadata of the recorded version of an object. The Version in the result is the
// version that the caller should read. An empty Version means the current one.
//
// If the recorded version cannot be read, it falls back on the current version. Version IDs change when a bucket is
// moved, and reading by ID needs another permission. Callers compare the content with a checksum either way.
func (b Bucket) headVersionOrCurrent(ctx context.Context, key, version string) (store.Info, error) {
	if version != "" {
		info, err := b.Store.HeadVersion(ctx, key, version)
		if err == nil {
			info.Version = version
			return info, nil
		}
		if !isTerminal(err) {
			return store.Info{}, err
		}
	}

	info, err := b.Store.Head(ctx, key)
	if err != nil {
		return store.Info{}, err
	}
	info.Version = ""
	return info, nil
}

// download reads an object, and resumes if the connection breaks. It returns io.EOF only if the content has the wanted
// size and checksum.
type download struct {
	openAt func(offset int64) (io.ReadCloser, error)
	key    string
	want   Object

	// body is the current response, or nil if the next read must send a request.
	body io.ReadCloser
	// received has the size and the checksum of the bytes that have been read so far.
	received *digest
	// finalErr ends the download: every further Read returns it. It is io.EOF after an intact object.
	finalErr error
}

// newDownload checks the size of an object, and returns a download that has not requested any content yet.
func (b Bucket) newDownload(ctx context.Context, key string, want Object) (*download, error) {
	info, err := b.headVersionOrCurrent(ctx, key, want.Version)
	if err != nil {
		return nil, err
	}
	if info.Size != want.SizeBytes {
		return nil, damaged(key, "it has %d bytes, but %d were stored", info.Size, want.SizeBytes)
	}

	openAt := func(offset int64) (io.ReadCloser, error) {
		return b.Store.Get(ctx, key, store.Range{Offset: offset, ETag: info.ETag, Version: info.Version})
	}
	return &download{openAt: openAt, key: key, want: want, received: newDigest()}, nil
}

// Read implements io.Reader.
func (d *download) Read(p []byte) (int, error) {
	for attempt := 1; d.finalErr == nil; attempt++ {
		remaining := d.want.SizeBytes - d.received.size
		if remaining == 0 {
			d.finalErr = d.verifyChecksum()
			break
		}

		n, err := d.readOnce(p[:min(int64(len(p)), remaining)])
		if err == nil {
			return n, nil
		}
		if n > 0 {
			// The response ended or broke after some bytes. If more are missing, the next Read sends a new request.
			return n, nil
		}

		retryable := fault.ClassOf(err) == fault.Transient
		if !retryable || attempt == maxAttemptsWithoutProgress {
			d.finalErr = err
		}
	}
	return 0, d.finalErr
}

// readOnce reads from the current response, and first sends a request if there is none. After an error it closes the
// response. The end of a response counts as an outage, because Read calls readOnce only while bytes are missing.
func (d *download) readOnce(p []byte) (int, error) {
	if d.body == nil {
		body, err := d.openAt(d.received.size)
		if err != nil {
			return 0, err
		}
		d.body = body
	}

	n, err := d.body.Read(p)
	_, _ = d.received.Write(p[:n])
	if err == nil {
		return n, nil
	}

	d.close()
	if errors.Is(err, io.EOF) {
		return n, store.Failed("GET "+d.key, store.ErrUnavailable,
			fmt.Sprintf("the response ended at byte %d of %d", d.received.size, d.want.SizeBytes))
	}
	return n, err
}

// verifyChecksum returns io.EOF if the received bytes have the wanted checksum.
func (d *download) verifyChecksum() error {
	if got := d.received.checksum(); got != d.want.Checksum {
		return damaged(d.key, "its checksum is %s, but %.71q was stored", got, d.want.Checksum)
	}
	return io.EOF
}

// ownErrorOr returns the download's own error if the download has failed. Otherwise it returns decoderErr. A decoder
// would report a failed download as damaged content, but an outage is not damage.
func (d *download) ownErrorOr(decoderErr error) error {
	if isReadFailure(d.finalErr) {
		return d.finalErr
	}
	return decoderErr
}

func (d *download) close() {
	if d.body != nil {
		_ = d.body.Close()
		d.body = nil
	}
}

// isReadFailure reports whether a read has returned an error other than the end of its stream.
func isReadFailure(err error) bool {
	return err != nil && !errors.Is(err, io.EOF)
}

// digest counts and hashes what is written to it.
type digest struct {
	hash hash.Hash
	size int64
}

func newDigest() *digest { return &digest{hash: sha256.New()} }

func digestOf(content []byte) *digest {
	d := newDigest()
	_, _ = d.Write(content)
	return d
}

// Write implements io.Writer.
func (d *digest) Write(p []byte) (int, error) {
	d.size += int64(len(p))
	return d.hash.Write(p)
}

func (d *digest) checksum() string { return "sha256:" + hex.EncodeToString(d.hash.Sum(nil)) }
