package mirror

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"strconv"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// maxIdle is the number of consecutive requests for an object that may end without progress.
const maxIdle = 3

// Stat describes a copy from the metadata of its objects, without downloading them. The error wraps store.ErrNotFound if there is no
// manifest, and ErrDamaged if its data is missing or is not its own.
func (b Bucket) Stat(ctx context.Context, n Name) (Stored, error) {
	manifest, err := b.Store.Head(ctx, b.ManifestKey(n))
	if err != nil {
		return Stored{}, err
	}
	m := manifest.Metadata
	size, err := strconv.ParseInt(m[metadataDataSize], 10, 64)
	if err != nil || !checksum.MatchString(m[metadataChecksum]) || !checksum.MatchString(m[metadataDataChecksum]) {
		return Stored{}, damaged(b.ManifestKey(n), "the object lacks its user metadata")
	}
	stored := Stored{
		Name: n, Manifest: Object{Version: manifest.Version, SizeBytes: manifest.Size, Checksum: m[metadataChecksum]},
		Data: Object{Version: m[metadataDataVersion], SizeBytes: size, Checksum: m[metadataDataChecksum]},
	}
	data, err := b.locate(ctx, b.DataKey(n), stored.Data.Version)
	switch {
	case errors.Is(err, store.ErrNotFound):
		return Stored{}, damaged(b.DataKey(n), "the object does not exist")
	case err != nil:
		return Stored{}, err
	case data.Size != size || data.Metadata[metadataAttempt] != m[metadataAttempt]:
		return Stored{}, damaged(b.DataKey(n), "it is not the object that the manifest describes")
	}
	return stored, nil
}

// Check downloads both objects of a copy, and compares their sizes and checksums with the record. It needs no private key.
// The error wraps store.ErrNotFound if an object is missing, and ErrDamaged if one differs.
func (b Bucket) Check(ctx context.Context, s Stored) error {
	if err := b.check(ctx, b.ManifestKey(s.Name), s.Manifest); err != nil {
		return err
	}
	return b.check(ctx, b.DataKey(s.Name), s.Data)
}

func (b Bucket) check(ctx context.Context, key string, want Object) error {
	d, err := b.download(ctx, key, want)
	if err != nil {
		return err
	}
	defer d.close()
	_, err = io.Copy(io.Discard, d)
	return err
}

// locate finds the recorded version of an object, or else the current one: version IDs change when a bucket is moved, and reading by ID
// needs a permission of its own. Callers compare the content with a checksum either way.
func (b Bucket) locate(ctx context.Context, key, version string) (store.Info, error) {
	if version != "" {
		info, err := b.Store.HeadVersion(ctx, key, version)
		if err == nil || fault.ClassOf(err) != fault.Terminal {
			info.Version = version
			return info, err
		}
	}
	info, err := b.Store.Head(ctx, key)
	info.Version = ""
	return info, err
}

// download reads an object, and resumes if the connection breaks. It returns io.EOF only if the content has the wanted size and checksum.
type download struct {
	get  func(offset int64) (io.ReadCloser, error)
	key  string
	want Object
	body io.ReadCloser
	sum  *digest
	err  error // final
}

func (b Bucket) download(ctx context.Context, key string, want Object) (*download, error) {
	info, err := b.locate(ctx, key, want.Version)
	if err != nil {
		return nil, err
	}
	if info.Size != want.SizeBytes {
		return nil, damaged(key, "it has %d bytes, but %d were stored", info.Size, want.SizeBytes)
	}
	return &download{key: key, want: want, sum: newDigest(), get: func(offset int64) (io.ReadCloser, error) {
		return b.Store.Get(ctx, key, store.Range{Offset: offset, ETag: info.ETag, Version: info.Version})
	}}, nil
}

// Read implements io.Reader.
func (d *download) Read(p []byte) (int, error) {
	for idle := 1; d.err == nil; idle++ {
		if d.sum.size == d.want.SizeBytes {
			d.err = d.verdict()
			break
		}
		n, err := d.attempt(p[:min(int64(len(p)), d.want.SizeBytes-d.sum.size)])
		if n > 0 || err == nil {
			return n, nil
		}
		if fault.ClassOf(err) != fault.Transient || idle == maxIdle {
			d.err = err
		}
	}
	return 0, d.err
}

func (d *download) attempt(p []byte) (n int, err error) {
	if d.body == nil {
		body, err := d.get(d.sum.size)
		if err != nil {
			return 0, err
		}
		d.body = body
	}
	n, err = d.body.Read(p)
	_, _ = d.sum.Write(p[:n])
	if err != nil {
		d.close()
	}
	if errors.Is(err, io.EOF) {
		err = store.Failed("GET "+d.key, store.ErrUnavailable, fmt.Sprintf("the response ended at byte %d of %d", d.sum.size, d.want.SizeBytes))
	}
	return n, err
}

func (d *download) verdict() error {
	if got := d.sum.checksum(); got != d.want.Checksum {
		return damaged(d.key, "its checksum is %s, but %.71q was stored", got, d.want.Checksum)
	}
	return io.EOF
}

// explain returns the download's own error, if it has one, in place of what a decoder made of it: an outage is not damage.
func (d *download) explain(err error) error {
	if d.err != nil && !errors.Is(d.err, io.EOF) {
		return d.err
	}
	return err
}

func (d *download) close() {
	if d.body != nil {
		_ = d.body.Close()
		d.body = nil
	}
}

// digest counts and hashes what is written to it.
type digest struct {
	hash hash.Hash
	size int64
}

func newDigest() *digest { return &digest{hash: sha256.New()} }

// Write implements io.Writer.
func (d *digest) Write(p []byte) (int, error) {
	d.size += int64(len(p))
	return d.hash.Write(p)
}

func (d *digest) checksum() string { return "sha256:" + hex.EncodeToString(d.hash.Sum(nil)) }
