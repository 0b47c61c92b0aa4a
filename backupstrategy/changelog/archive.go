package changelog

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// maxStalls is how often in a row a broken download is resumed without receiving a byte.
const maxStalls = 3

// Entry is an object in an Archive.
type Entry struct {
	Name string
	Size int64
}

// Archive reads the change logs of one application. Names are relative to its changelog directory.
type Archive interface {
	// List yields the objects under a prefix in the order of store.Lister. It stops after an error.
	List(ctx context.Context, prefix string) iter.Seq2[Entry, error]
	// Open streams an object. The error for a missing one wraps store.ErrNotFound. The caller must close the stream.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
}

// Directory is an Archive that can be written.
type Directory interface {
	Archive
	// Put writes an object atomically.
	Put(ctx context.Context, name string, content []byte) error
	// Delete deletes an object. A missing object is not an error.
	Delete(ctx context.Context, name string) error
}

// Bucket is a store that can be listed.
type Bucket interface {
	store.Store
	store.Lister
}

// In returns the directory of the application whose snapshots are stored under a prefix.
func In(b Bucket, prefix string) Directory {
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}
	return directory{bucket: b, root: prefix + "changelog/"}
}

// Beside returns the directory of the application that a snapshot belongs to.
func Beside(b Bucket, snapshotKey string) Directory {
	return In(b, snapshotKey[:strings.LastIndexByte(snapshotKey, '/')+1])
}

type directory struct {
	bucket Bucket
	root   string
	// after is the key after which listings may begin.
	after string
}

// listingAfter returns an Archive whose listings leave out the names up to one, if the store can do that.
func listingAfter(a Archive, name string) Archive {
	if d, ok := a.(directory); ok {
		d.after = d.root + name
		return d
	}
	return a
}

// deleterFor returns the cheapest way to delete small objects for good, which an object that was just written reveals.
func deleterFor(ctx context.Context, in Directory, written string) func(context.Context, string) error {
	d, _ := in.(directory)
	if checker, ok := d.bucket.(store.VersionChecker); ok {
		if keeps, err := checker.KeepsVersions(ctx, d.root+written); err == nil && !keeps {
			return func(ctx context.Context, name string) error { return d.bucket.Delete(ctx, d.root+name) }
		}
	}
	return in.Delete
}

// List implements Archive.
func (d directory) List(ctx context.Context, prefix string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for o, err := range d.objects(ctx, d.root+prefix) {
			if o.Key != "" && errors.Is(err, store.ErrNotFound) {
				continue // deleted during the listing
			}
			if !yield(Entry{Name: strings.TrimPrefix(o.Key, d.root), Size: o.Size}, err) || err != nil {
				return
			}
		}
	}
}

func (d directory) objects(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	if lister, ok := d.bucket.(store.AfterLister); ok && d.after != "" {
		return lister.ListAfter(ctx, prefix, d.after)
	}
	return d.bucket.List(ctx, prefix)
}

// Open implements Archive. The stream resumes when the connection breaks.
func (d directory) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	get := func(offset int64) (io.ReadCloser, error) {
		return d.bucket.Get(ctx, d.root+name, store.Range{Offset: offset})
	}
	body, err := get(0)
	if err != nil {
		return nil, err
	}
	return &resumingReader{ReadCloser: body, get: get}, nil
}

// Put implements Directory.
func (d directory) Put(ctx context.Context, name string, content []byte) error {
	return d.bucket.Put(ctx, d.root+name, store.Content{Body: bytes.NewReader(content), Size: int64(len(content))})
}

// Delete implements Directory. A version that the bucket refuses to delete is left to its lifecycle rules.
func (d directory) Delete(ctx context.Context, name string) error {
	if err := store.Purge(ctx, d.bucket, d.root+name); !errors.As(err, new(*store.HiddenError)) {
		return err
	}
	return nil
}

// resumingReader needs no ETag, because the caller verifies the hash of what it has read.
type resumingReader struct {
	io.ReadCloser
	get    func(offset int64) (io.ReadCloser, error)
	offset int64
}

// Read implements io.Reader.
func (r *resumingReader) Read(p []byte) (int, error) {
	for stalls := 0; ; stalls++ {
		n, err := r.ReadCloser.Read(p)
		r.offset += int64(n)
		if !errors.Is(err, store.ErrUnavailable) || stalls == maxStalls {
			return n, err
		}
		body, getErr := r.get(r.offset)
		if errors.Is(getErr, store.ErrNotFound) {
			return n, getErr
		}
		if getErr != nil {
			return n, err
		}
		_ = r.Close()
		r.ReadCloser = body
		if n > 0 {
			return n, nil
		}
	}
}
