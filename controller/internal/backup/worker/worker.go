package worker

import (
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// maxResponse bounds what a worker can make the controller hold in memory.
const maxResponse = 64 << 20

// Worker is the controller's handle of a worker. One goroutine uses it at a time.
type Worker struct {
	// Holds identifies the verified snapshot that the worker has. Its user maintains it.
	Holds string

	process Process
	slot    *slot
	needs   Needs
	limit   *io.LimitedReader
	in      *gob.Decoder
	out     *gob.Encoder
	closed  bool
}

func newWorker(p Process, s *slot, n Needs) *Worker {
	limit := &io.LimitedReader{R: p}
	return &Worker{process: p, slot: s, needs: n, limit: limit, in: gob.NewDecoder(limit), out: gob.NewEncoder(p)}
}

// local returns nil for a worker outside the controller.
func (w *Worker) local() *localProcess {
	p, _ := w.process.(*localProcess)
	return p
}

// InController reports whether the worker runs in the controller's process.
func (w *Worker) InController() bool { return w.local() != nil }

// Do runs a task. If the context ends or the connection breaks, it closes the worker.
func (w *Worker) Do(ctx context.Context, task Task) (Result, error) {
	if w.closed {
		return Result{}, fmt.Errorf("the worker has ended: %w", cmp.Or(ctx.Err(), io.ErrClosedPipe))
	}
	stop := context.AfterFunc(ctx, func() { _ = w.process.Close() })
	var r response
	w.limit.N = maxResponse
	err := w.out.Encode(&task)
	if err == nil {
		err = w.in.Decode(&r)
	}
	switch {
	case !stop():
		err = fmt.Errorf("the task was cancelled: %w", ctx.Err())
	case err != nil:
		err = cmp.Or(w.process.Cause(ctx), fmt.Errorf("the connection to the worker broke: %v", err)) //nolint:errorlint // must not match io.EOF
	case r.Err != nil:
		return Result{}, &fault.Error{Class: r.Err.Class, Reason: r.Err.Reason, Err: r.Err}
	default:
		return r.Result, nil
	}
	_ = w.Close()
	return Result{}, err
}

// Yield lets others have the slot of a worker in the controller that only reads its files from now on. It must then be closed, not kept.
func (w *Worker) Yield() {
	if p := w.local(); p != nil {
		p.space.Keep()
		w.slot.release()
	}
}

// Close ends the worker and frees its slot. It may be repeated.
func (w *Worker) Close() error {
	w.closed = true
	defer w.slot.release()
	return w.process.Close()
}

// IsTaskError reports whether a task returned the error, and not the worker or its connection.
func IsTaskError(err error) bool { return errors.As(err, new(*remoteError)) }
