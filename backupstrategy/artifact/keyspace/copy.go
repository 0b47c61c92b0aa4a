package keyspace

import (
	"bufio"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// Copy writes the values of entries to a new file, and returns a Snapshot of them. The entries must be in key order and
// below the prefix. They may come from another Snapshot.
func Copy(path, prefix string, entries iter.Seq2[Entry, error]) (_ *Snapshot, err error) {
	s := &Snapshot{owned: true, prefix: []byte(prefix)}
	if s.rows, err = scratch.TempFile(filepath.Dir(path)); err != nil {
		return nil, err
	}
	if s.database, err = os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600); err != nil {
		return nil, errors.Join(scratch.Failed(err), s.rows.Close())
	}

	rows := func(each func(row) error) error { return copyValues(s.database, entries, each) }
	if err := s.fill(rows); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// copyValues writes the values to a file, encoded as database.ValueAt expects. For every value, it calls the function
// each with the row that locates the value in that file.
func copyValues(to *os.File, entries iter.Seq2[Entry, error], each func(row) error) error {
	out := bufio.NewWriterSize(to, rowBuffer)
	var encoded []byte
	var at int64
	for e, err := range entries {
		if err != nil {
			return err
		}
		value, err := e.Value()
		if err != nil {
			return err
		}
		// Only the value is read back, so the entry has no key, revisions or version.
		encoded = database.AppendEntry(encoded[:0], nil, value, 0, 0, 0)
		if _, err := out.Write(encoded); err != nil {
			return scratch.Failed(err)
		}

		r := row{key: slices.Clone(e.Key), revision: e.Revision, at: at, size: len(encoded), leased: e.Leased}
		if err := each(r); err != nil {
			return err
		}
		at += int64(len(encoded))
	}
	return scratch.Failed(out.Flush())
}
