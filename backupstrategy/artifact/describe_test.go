package artifact

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

// countingReader counts the bytes that are read.
type countingReader struct {
	io.ReaderAt
	read int
}

func (r *countingReader) ReadAt(p []byte, offset int64) (int, error) {
	n, err := r.ReaderAt.ReadAt(p, offset)
	r.read += n
	return n, err
}

func TestAFileThatIsNoSnapshotIsRefusedByItsStart(t *testing.T) {
	for start, want := range map[string]string{"": "does not start like a database", "\x1f\x8b": "gzip format"} {
		file := &countingReader{ReaderAt: bytes.NewReader(append([]byte(start), make([]byte, 8<<20)...))}

		_, err := Verify(t.Context(), file, Record{AllowBare: true})

		require.ErrorContains(t, err, want)
		require.LessOrEqual(t, file.read, 1<<20)
	}
}
