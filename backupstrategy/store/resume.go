package store

import (
	"context"
	"errors"
	"io"
)

// maxStalls is how often in a row a broken download is resumed without receiving a byte.
const maxStalls = 3

// GetResuming is Get with a stream that resumes when the connection breaks. Without an ETag, the caller must notice a
// changed object itself, as by the hash of what it has read.
func GetResuming(ctx context.Context, from Reader, key string, r Range) (io.ReadCloser, error) {
	openAt := func(offset int64) (io.ReadCloser, error) {
		return from.Get(ctx, key, Range{Offset: offset, End: r.End, ETag: r.ETag, Version: r.Version})
	}
	body, err := openAt(r.Offset)
	if err != nil {
		return nil, err
	}
	return &resumingReader{ReadCloser: body, openAt: openAt, offset: r.Offset}, nil
}

// resumingReader continues a download with a new request when the connection breaks.
type resumingReader struct {
	io.ReadCloser
	openAt func(offset int64) (io.ReadCloser, error)
	offset int64
}

// Read implements io.Reader.
func (r *resumingReader) Read(p []byte) (int, error) {
	for stalls := 0; ; stalls++ {
		n, readErr := r.ReadCloser.Read(p)
		r.offset += int64(n)
		connectionBroke := errors.Is(readErr, ErrUnavailable)
		if !connectionBroke || stalls == maxStalls {
			return n, readErr
		}

		body, openErr := r.openAt(r.offset)
		if errors.Is(openErr, ErrNotFound) {
			return n, openErr
		}
		if openErr != nil {
			return n, readErr
		}

		_ = r.Close()
		r.ReadCloser = body
		if n > 0 {
			return n, nil
		}
	}
}
