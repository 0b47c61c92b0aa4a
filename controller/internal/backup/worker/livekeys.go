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

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// AddLiveKeys sends the keys of a running etcd to the worker. The next Inspect compares the snapshot with these keys.
func (w *Worker) AddLiveKeys(ctx context.Context, keys iter.Seq2[[]byte, error]) error {
	batch := addLiveKeys{First: true}
	size := 0
	for key, err := range keys {
		if err != nil {
			return err
		}
		batch.Keys = append(batch.Keys, bytes.Clone(key))
		size += len(key) + entryOverheadBytes
		if size < batchBytes {
			continue
		}

		if _, err := w.Do(ctx, batch); err != nil {
			return err
		}
		batch = addLiveKeys{}
		size = 0
	}

	_, err := w.Do(ctx, batch)
	return err
}

// addLiveKeys is the task that stores one batch of live keys in the worker.
type addLiveKeys struct {
	// First means that the batch starts a new list, which replaces the previous list.
	First bool
	Keys  [][]byte
}

func (t addLiveKeys) run(_ context.Context, s *session, _ *Result) error {
	if t.First {
		file, err := scratch.TempFile(s.space.Dir)
		if err != nil {
			return err
		}
		s.liveKeys.close()
		s.liveKeys = &keySpool{file: file, batches: gob.NewEncoder(file)}
	}
	return scratch.Failed(s.liveKeys.batches.Encode(t.Keys))
}

// maxSpoolBytes exceeds the size of any file, so a section of this length reaches to the end of the file.
const maxSpoolBytes = 1 << 62

// keySpool is a list of keys, stored in batches in a file. A nil keySpool means that the controller has sent no list.
type keySpool struct {
	file    *os.File
	batches *gob.Encoder
}

// all yields the keys from the start of the file. It returns nil if there is no list.
func (s *keySpool) all() iter.Seq2[[]byte, error] {
	if s == nil {
		return nil
	}
	return func(yield func([]byte, error) bool) {
		fromStart := io.NewSectionReader(s.file, 0, maxSpoolBytes)
		batches := gob.NewDecoder(bufio.NewReader(fromStart))
		for {
			var keys [][]byte
			err := batches.Decode(&keys)
			if errors.Is(err, io.EOF) {
				return
			}
			if err != nil {
				yield(nil, scratch.Failed(err))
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

func (s *keySpool) close() {
	if s != nil {
		_ = s.file.Close()
	}
}
