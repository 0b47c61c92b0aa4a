package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"
)

// Listed is an entry of a bucket listing.
type Listed struct {
	Key      string
	Size     int64
	Modified time.Time
	// Version is the version ID. Only Versions.ListVersions sets it.
	Version string
}

// Lister lists a bucket. Tenants can write to the primary bucket, so a listing alone is no reason to delete anything
// there.
type Lister interface {
	// List yields the objects under a prefix. It stops after an error. Callers decide from a listing what to keep, so a
	// listing that ends without an error must be complete.
	//
	// The order of directories is undefined. Within a directory, names that first differ in a digit are in ascending
	// order. No other order is guaranteed, because some stores sort letters and punctuation by the collation of their
	// database. An object that is written meanwhile may come last, unless all names under the prefix begin with a digit
	// and are in one directory.
	List(ctx context.Context, prefix string) iter.Seq2[Listed, error]
}

// AfterLister lets a caller leave the beginning of a large directory out of a listing.
type AfterLister interface {
	// ListAfter is like Lister.List, but leaves out the keys up to and including afterKey. Some stores list those keys
	// anyway, so the caller must still expect them.
	ListAfter(ctx context.Context, prefix, afterKey string) iter.Seq2[Listed, error]
}

// DirectoryLister lets a caller leave a large directory out of a listing.
type DirectoryLister interface {
	// ListDirectories returns the directories directly under a prefix, as prefixes that end in a slash. A directory may
	// be empty. If withVersions is set, the result also includes a directory in which delete markers hide every object.
	// That needs the permission to list versions.
	ListDirectories(ctx context.Context, prefix string, withVersions bool) ([]string, error)
}

// At returns a random-access reader for an object. Each read is a separate request.
func At(ctx context.Context, from Reader, key string) io.ReaderAt {
	return &objectReader{ctx: ctx, from: from, key: key}
}

type objectReader struct {
	ctx  context.Context
	from Reader
	key  string
}

// ReadAt implements io.ReaderAt.
func (o *objectReader) ReadAt(p []byte, offset int64) (int, error) {
	body, err := o.from.Get(o.ctx, o.key, Range{Offset: offset})
	if err != nil {
		return 0, err
	}
	defer func() { _ = body.Close() }()

	n, err := io.ReadFull(body, p)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return n, io.EOF
	}
	return n, err
}

// Text reads a small object completely, and fails if it exceeds the limit.
func Text(ctx context.Context, from Reader, key string, limit int64) ([]byte, error) {
	body, err := from.Get(ctx, key, Range{})
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()

	// The extra byte reveals an object that exceeds the limit.
	text, err := io.ReadAll(io.LimitReader(body, limit+1))
	if err != nil {
		return text, err
	}
	if int64(len(text)) > limit {
		return text, fmt.Errorf("%s: it has more than %d bytes", key, limit)
	}
	return text, nil
}
