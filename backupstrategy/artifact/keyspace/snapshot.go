// Package keyspace iterates over the live keys of a snapshot in key order, and compares them with another set. A
// snapshot stores keys in revision order, so they are first sorted into a file. Neither side of a comparison is held in
// memory.
package keyspace

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"sort"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// Entry is a live key.
type Entry struct {
	Key []byte // valid until the next entry
	// Leased is true if the key expires with an etcd lease, as Kubernetes events do.
	Leased bool
	// Number is the key's zero-based position in the snapshot.
	Number int
	// Revision is the key's last modification.
	Revision int64
	// Value reads the key's value.
	Value func() ([]byte, error)
	// AsInSnapshot is true for a key of a running etcd that is known to have the snapshot's value. Its Revision is 0.
	AsInSnapshot bool
}

// RangeFunc presents sorted keys from another source like those of a Snapshot.
type RangeFunc func(from, to []byte) iter.Seq2[Entry, error]

// Range yields the keys with from ≤ key < to in order.
func (f RangeFunc) Range(from, to []byte) iter.Seq2[Entry, error] { return f(from, to) }

// Options configures Open.
type Options struct {
	// DatabaseBytes is the size without the trailing sha256; 0 derives it from the file's size.
	DatabaseBytes int64
	// SpillDir receives the sorted keys. It defaults to the file's directory.
	SpillDir string
	// Prefix selects the keys to include.
	Prefix string
	// Keep, if not nil, selects among the keys under Prefix. It is called for every revision, and the key is valid only
	// during the call.
	Keep func(key []byte) bool
	// Revisions, if not nil, replaces database.RevisionsOfFile, for a caller that reads the same file anyway.
	Revisions func(each func(database.Revision) error) error
}

// Snapshot is a sorted view of the live keys of a database file.
type Snapshot struct {
	// Keys is the number of live keys.
	Keys int

	database *os.File
	owned    bool // whether Close closes the database
	rows     *os.File
	index    []indexEntry
	// prefix starts every stored key. If MoveTo has set movedPrefix, Range yields the keys with that prefix instead.
	prefix, movedPrefix []byte
}

// indexEntry is the offset of a row. The index has one for every indexInterval rows.
type indexEntry struct {
	key []byte
	at  int64
}

const indexInterval = 1024

// Open reads the entire file and sorts the live keys under the prefix.
func Open(ctx context.Context, path string, o Options) (*Snapshot, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}

	s, err := Read(ctx, f, o)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}

	s.owned = true
	return s, nil
}

// Read is Open for a file that the caller keeps open until it has closed the Snapshot.
func Read(ctx context.Context, f *os.File, o Options) (*Snapshot, error) {
	if o.SpillDir == "" {
		o.SpillDir = filepath.Dir(f.Name())
	}

	if o.Revisions == nil {
		o.Revisions = func(each func(database.Revision) error) error {
			return database.RevisionsOfFile(ctx, f, o.DatabaseBytes, each)
		}
	}

	keys := &sorter{dir: o.SpillDir, limit: sorterLimit, last: map[string]row{}}
	defer keys.close()
	prefix := []byte(o.Prefix)
	err := o.Revisions(func(r database.Revision) error {
		if !bytes.HasPrefix(r.Key, prefix) {
			return nil
		}
		if o.Keep != nil && !o.Keep(r.Key) {
			return nil
		}
		return keys.add(r)
	})
	if err != nil {
		return nil, err
	}

	s := &Snapshot{database: f, prefix: prefix}
	if s.rows, err = scratch.TempFile(o.SpillDir); err != nil {
		return nil, err
	}
	if err := s.fill(keys.merged); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// fill writes the rows of all live keys to s.rows, and builds the index. A row is a key with the position of its value.
// The function sorted must produce the rows in key order.
func (s *Snapshot) fill(sorted func(each func(row) error) error) error {
	out := newRowWriter(s.rows)
	err := sorted(func(r row) error {
		if r.deleted {
			return nil
		}
		if s.Keys%indexInterval == 0 {
			s.index = append(s.index, indexEntry{key: r.key, at: out.at})
		}
		s.Keys++
		return out.write(r)
	})
	if err != nil {
		return err
	}
	return out.flush()
}

// MoveTo makes all keys appear below another prefix than Options.Prefix.
func (s *Snapshot) MoveTo(prefix string) { s.movedPrefix = []byte(prefix) }

func (s *Snapshot) moved(key []byte) []byte {
	if s.movedPrefix == nil {
		return key
	}
	return slices.Concat(s.movedPrefix, key[len(s.prefix):])
}

// Middle returns a key that divides the keys into about equal halves. It returns nil if there are only a few keys.
func (s *Snapshot) Middle() []byte {
	if len(s.index) < 2 {
		return nil
	}
	return s.moved(s.index[len(s.index)/2].key)
}

// Range yields the keys with from ≤ key < to in order. An empty bound is open.
func (s *Snapshot) Range(from, to []byte) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		start, number := s.seek(from)
		for r, err := range readRows(s.rows, start) {
			if err != nil {
				yield(Entry{}, err)
				return
			}
			r.key = s.moved(r.key)
			if len(to) > 0 && bytes.Compare(r.key, to) >= 0 {
				return
			}
			if bytes.Compare(r.key, from) >= 0 && !yield(s.entry(r, number), nil) {
				return
			}
			number++
		}
	}
}

// Unleased yields the keys that have no lease, in order, as the snapshot stores them.
func (s *Snapshot) Unleased() iter.Seq2[database.Key, error] {
	return func(yield func(database.Key, error) bool) {
		for r, err := range readRows(s.rows, 0) {
			if err != nil {
				yield(database.Key{}, err)
				return
			}
			if !r.leased && !yield(database.KeyAt(s.database, r.at, r.size)) {
				return
			}
		}
	}
}

// seek returns the offset and the number of the last indexed row whose key is not after the given key, or else of the
// first row.
func (s *Snapshot) seek(key []byte) (offset int64, number int) {
	firstAfter := sort.Search(len(s.index), func(i int) bool {
		return bytes.Compare(s.moved(s.index[i].key), key) > 0
	})
	if firstAfter == 0 {
		return 0, 0
	}

	i := firstAfter - 1
	return s.index[i].at, i * indexInterval
}

func (s *Snapshot) entry(r row, number int) Entry {
	return Entry{
		Key:      r.key,
		Leased:   r.leased,
		Number:   number,
		Revision: r.revision,
		Value:    func() ([]byte, error) { return database.ValueAt(s.database, r.at, r.size) },
	}
}

// Close closes the files.
func (s *Snapshot) Close() error {
	if s.owned {
		return errors.Join(s.rows.Close(), s.database.Close())
	}
	return s.rows.Close()
}
