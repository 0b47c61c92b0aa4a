package worker

import (
	"bufio"
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"io"
	"iter"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// batchBytes is the size after which a batch of keys ends, and entryBytes what each counts in addition to its key and value.
const (
	batchBytes = 1 << 20
	entryBytes = 64
)

// AddLiveKeys sends the keys that the next Inspect compares the snapshot with.
func (w *Worker) AddLiveKeys(ctx context.Context, keys iter.Seq2[[]byte, error]) error {
	batch, size := addLiveKeys{First: true}, 0
	for key, err := range keys {
		if err != nil {
			return err
		}
		if batch.Keys, size = append(batch.Keys, bytes.Clone(key)), size+len(key)+entryBytes; size < batchBytes {
			continue
		}
		if _, err := w.Do(ctx, batch); err != nil {
			return err
		}
		batch, size = addLiveKeys{}, 0
	}
	_, err := w.Do(ctx, batch)
	return err
}

type addLiveKeys struct {
	First bool
	Keys  [][]byte
}

func (t addLiveKeys) run(_ context.Context, s *session, _ *Result) error {
	if t.First {
		f, err := scratch.TempFile(s.space.Dir)
		if err != nil {
			return err
		}
		s.liveKeys.close()
		s.liveKeys = &spool{file: f, out: gob.NewEncoder(f)}
	}
	return scratch.Failed(s.liveKeys.out.Encode(t.Keys))
}

// spool is a file with batches of keys. A nil spool has no list.
type spool struct {
	file *os.File
	out  *gob.Encoder
}

func (s *spool) all() iter.Seq2[[]byte, error] {
	if s == nil {
		return nil
	}
	return func(yield func([]byte, error) bool) {
		for in := gob.NewDecoder(bufio.NewReader(io.NewSectionReader(s.file, 0, 1<<62))); ; {
			var keys [][]byte
			if err := in.Decode(&keys); err != nil {
				_ = errors.Is(err, io.EOF) || yield(nil, scratch.Failed(err))
				return
			}
			for _, key := range keys {
				if !yield(key, nil) {
					return
				}
			}
		}
	}
}

func (s *spool) close() {
	if s != nil {
		_ = s.file.Close()
	}
}

// Range yields the snapshot's live keys below a prefix with from ≤ key < to, in order and without their Number.
func (w *Worker) Range(ctx context.Context, prefix string, from, to []byte) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		for task := (readKeys{Prefix: prefix, From: from, To: to}); ; {
			r, err := w.Do(ctx, task)
			if err != nil {
				yield(keyspace.Entry{}, err)
				return
			}
			for _, e := range r.Entries {
				value := func() ([]byte, error) { return e.Value, nil }
				if !yield(keyspace.Entry{Key: e.Key, Leased: e.Leased, Revision: e.Revision, Value: value}, nil) {
					return
				}
			}
			if task.From = r.NextKey; task.From == nil {
				return
			}
		}
	}
}

// Entry is a live key of a snapshot.
type Entry struct {
	Key, Value []byte
	Leased     bool
	Revision   int64
}

type readKeys struct {
	Prefix   string
	From, To []byte
}

func (t readKeys) run(ctx context.Context, s *session, r *Result) error {
	if s.keys == nil || s.prefix != t.Prefix {
		keys, err := keyspace.Open(ctx, s.file.Path, keyspace.Options{DatabaseBytes: s.file.Sums.DatabaseSize(), Prefix: t.Prefix})
		if err != nil {
			return err
		}
		if s.keys != nil {
			_ = s.keys.Close()
		}
		s.keys, s.prefix = keys, t.Prefix
	}
	size := 0
	for e, err := range s.keys.Range(t.From, t.To) {
		if err != nil {
			return err
		}
		if size >= batchBytes {
			r.NextKey = bytes.Clone(e.Key)
			return nil
		}
		value, err := e.Value()
		if err != nil {
			return err
		}
		r.Entries = append(r.Entries, Entry{Key: bytes.Clone(e.Key), Value: value, Leased: e.Leased, Revision: e.Revision})
		size += len(e.Key) + len(value) + entryBytes
	}
	return nil
}

// OpenKeys makes the keys below a prefix readable in the controller without the worker, which it keeps for the restore or closes. A local
// worker's snapshot is read in place. From another, the keys are copied, and size estimates them. release follows the keys' Close.
func (q *Queue) OpenKeys(
	ctx context.Context, w *Worker, prefix string, size int64,
) (keys *keyspace.Snapshot, release func() error, err error) {
	if p := w.local(); p != nil {
		if keys, err = keyspace.Open(ctx, p.space.Path(scratch.SnapshotName), keyspace.Options{Prefix: prefix}); err != nil {
			return nil, nil, errors.Join(err, w.Close())
		}
		w.Yield()
		return keys, w.Close, nil
	}
	w.Holds = ""
	defer q.Keep(ctx, w)
	space, err := q.Workspace(ctx, size)
	if err != nil {
		return nil, nil, err
	}
	if keys, err = keyspace.Copy(space.Path(scratch.SnapshotName), prefix, w.Range(ctx, prefix, nil, nil)); err != nil {
		return nil, nil, errors.Join(err, space.Close())
	}
	space.Keep()
	return keys, space.Close, nil
}
