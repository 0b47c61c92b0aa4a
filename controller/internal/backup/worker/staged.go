package worker

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// CopyStaged writes the staged copy to a writer of the controller, and removes it from the worker.
func (w *Worker) CopyStaged(ctx context.Context, to io.Writer) error {
	var task readStaged
	for {
		result, err := w.Do(ctx, task)
		if err != nil || len(result.Chunk) == 0 {
			return err
		}
		if _, err := to.Write(result.Chunk); err != nil {
			return err
		}
		task.Offset += int64(len(result.Chunk))
	}
}

// readStaged is the task that returns a part of the staged copy. At the end of that file, it removes the file.
type readStaged struct{ Offset int64 }

func (t readStaged) run(_ context.Context, s *session, result *Result) error {
	file, err := os.Open(s.prepared.Path)
	if err != nil {
		return scratch.Failed(err)
	}
	defer func() { _ = file.Close() }()

	chunk := make([]byte, batchBytes)
	n, err := file.ReadAt(chunk, t.Offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return scratch.Failed(err)
	}
	if n == 0 {
		return scratch.Failed(os.Remove(s.prepared.Path))
	}
	result.Chunk = chunk[:n]
	return nil
}
