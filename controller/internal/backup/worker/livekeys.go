package worker

import (
	"bytes"
	"context"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
)

// LiveKeys sends the keys of a running etcd to a worker, which compares them with its snapshot. The worker must have
// run Inspect with ToCompare. It may run other tasks between two keys.
type LiveKeys struct {
	Worker *Worker
	// Failure is the worker's first error. Once it is set, no more keys are sent.
	Failure error

	batch [][]byte
	size  int
}

// Add adds a key. The keys may come in any order. If they cannot be sent, Difference returns the error.
func (l *LiveKeys) Add(ctx context.Context, key []byte) {
	if l.Failure != nil {
		return
	}
	l.batch = append(l.batch, bytes.Clone(key))
	l.size += len(key) + entryOverheadBytes
	if l.size >= batchBytes {
		_, l.Failure = l.Worker.Do(ctx, addLiveKeys{Keys: l.batch})
		l.batch = nil
		l.size = 0
	}
}

// Difference ends the list, and returns how the snapshot differs from it.
func (l *LiveKeys) Difference(ctx context.Context) (*database.Difference, error) {
	if l.Failure != nil {
		return nil, l.Failure
	}
	result, err := l.Worker.Do(ctx, addLiveKeys{Keys: l.batch, Last: true})
	return &result.Difference, err
}

// addLiveKeys is the task that compares one batch of live keys with the snapshot.
type addLiveKeys struct {
	Keys [][]byte
	// Last means that the batch ends the list.
	Last bool
}

func (t addLiveKeys) run(_ context.Context, s *session, result *Result) error {
	for _, key := range t.Keys {
		if err := s.comparison.Add(key); err != nil {
			return err
		}
	}
	if !t.Last {
		return nil
	}

	defer s.comparison.Close()
	difference, err := s.comparison.Difference()
	if err != nil {
		return err
	}
	result.Difference = *difference
	return nil
}
