package worker

import (
	"cmp"
	"context"
	"encoding/gob"
	"fmt"
	"io"
)

// maxResponseBytes bounds what a worker can make the controller hold in memory.
const maxResponseBytes = 64 << 20

// Worker is the controller's handle for a worker. Only one goroutine may use it at a time.
type Worker struct {
	// Holds identifies the verified snapshot that the worker has, and is empty if it has none. The code that runs the
	// tasks keeps this field up to date.
	Holds string

	process       Process
	slot          *slot
	needs         Needs
	responseLimit *io.LimitedReader
	responses     *gob.Decoder
	requests      *gob.Encoder
	closed        bool
	// launchErr is why no Job started, if the worker runs in the controller for that reason.
	launchErr error
}

func newWorker(process Process, s *slot, needs Needs) *Worker {
	responseLimit := &io.LimitedReader{R: process}
	return &Worker{
		process:       process,
		slot:          s,
		needs:         needs,
		responseLimit: responseLimit,
		responses:     gob.NewDecoder(responseLimit),
		requests:      gob.NewEncoder(process),
	}
}

// local returns the process of a worker in the controller. It returns nil for a worker outside the controller.
func (w *Worker) local() *localProcess {
	process, _ := w.process.(*localProcess)
	return process
}

// hasSnapshot reports whether the worker holds a verified snapshot.
func (w *Worker) hasSnapshot() bool { return w.Holds != "" }

// InController reports whether the worker runs in the controller's process.
func (w *Worker) InController() bool { return w.local() != nil }

// Do runs a task. If the context ends or the connection breaks, Do closes the worker. If only the task fails, the
// worker stays usable.
func (w *Worker) Do(ctx context.Context, task Task) (Result, error) {
	if w.closed {
		return Result{}, fmt.Errorf("the worker has ended: %w", cmp.Or(ctx.Err(), io.ErrClosedPipe))
	}

	answer, err := w.exchange(ctx, task)
	if err != nil {
		_ = w.Close()
		return Result{}, err
	}
	if answer.Err != nil {
		return Result{}, w.explainFailure(answer.Err.asFault())
	}
	return answer.Result, nil
}

// exchange sends a task and waits for the response. After an error, the connection cannot be used again.
func (w *Worker) exchange(ctx context.Context, task Task) (response, error) {
	// Closing the process is the only way to interrupt a read or a write.
	stopWatching := context.AfterFunc(ctx, func() { _ = w.process.Close() })

	var answer response
	w.responseLimit.N = maxResponseBytes
	err := w.requests.Encode(&task)
	if err == nil {
		answer, err = w.awaitResponse(ctx, task)
	}

	if cancelled := !stopWatching(); cancelled {
		return response{}, fmt.Errorf("the task was cancelled: %w", ctx.Err())
	}
	if err != nil {
		if cause := w.process.Cause(ctx); cause != nil {
			return response{}, cause
		}
		// The error is not wrapped, because callers must not take it for io.EOF.
		return response{}, fmt.Errorf("the connection to the worker broke: %v", err) //nolint:errorlint // see above
	}
	return answer, nil
}

// awaitResponse passes on the progress of the running task, serves its calls, and returns its last response.
func (w *Worker) awaitResponse(ctx context.Context, task Task) (response, error) {
	relay := newRelay(task)
	defer relay.close()
	for {
		var answer response
		if err := w.responses.Decode(&answer); err != nil {
			return response{}, err
		}
		if answer.Call != nil {
			var reply Task = relay.serve(ctx, *answer.Call)
			if err := w.requests.Encode(&reply); err != nil {
				return response{}, err
			}
			w.responseLimit.N = maxResponseBytes
			continue
		}
		if answer.Progress == "" {
			return answer, nil
		}
		reportProgress(ctx, answer.Progress)
	}
}

// Yield gives up the slot of a worker in the controller, so that other tasks can start. From then on the worker may
// only read its files, and it must be closed instead of kept. Yield does nothing to a worker outside the controller.
func (w *Worker) Yield() {
	if process := w.local(); process != nil {
		// The files stay, but the workspace gives up its reservation of scratch space.
		process.space.Keep()
		w.slot.release()
	}
}

// Close ends the worker and frees its slot. It is safe to call more than once.
func (w *Worker) Close() error {
	w.closed = true
	defer w.slot.release()
	return w.process.Close()
}
