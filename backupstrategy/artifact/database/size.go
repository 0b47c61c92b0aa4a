package database

import "io"

// UsedSize returns the offset at which the last page ends, which is the size of a snapshot. The file in a data directory is longer,
// because etcd extends it in advance.
func UsedSize(file io.ReaderAt, size int64) (int64, error) {
	m, err := readMeta(file, size)
	return m.size(), err
}
