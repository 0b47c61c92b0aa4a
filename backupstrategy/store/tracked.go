package store

import "io"

// TrackedBody is a download that a decoder reads. It remembers its own failure, so that an outage is not reported as
// damage.
type TrackedBody struct {
	io.ReadCloser
	// Err is set once a read has failed.
	Err error
}

// Read implements io.Reader.
func (b *TrackedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if IsReadFailure(err) {
		b.Err = err
	}
	return n, err
}

// IsReadFailure reports whether a read has returned an error other than the end of its stream.
func IsReadFailure(err error) bool {
	return err != nil && err != io.EOF //nolint:errorlint // a wrapped io.EOF is a truncation
}
