package worker

import (
	"context"
	"io"
)

// Needs describes the worker that a task needs.
type Needs struct {
	// Namespace is the tenant's namespace.
	Namespace string
	// Purpose is a label value, such as "restore".
	Purpose string
	// SnapshotBytes decides whether the task is small enough to run in the controller.
	SnapshotBytes int64
	// ScratchBytes is the disk space that the task is expected to use.
	ScratchBytes int64
	// ExtraScratchBytes is the disk space that the task may use in addition. The task is also tried without it.
	ExtraScratchBytes int64
	// TestRestore means that the worker also starts an etcd, which needs memory for the index of the snapshot's keys.
	TestRestore bool
	// Background means that no restore waits for the task, so its worker must not preempt any Pod. The Queue sets it.
	Background bool
	// NoFallback keeps the task out of the controller if its Job does not start.
	NoFallback bool
	// DuringDowntime means that a restore has stopped etcd's clients. If its Job does not start, the task moves to the
	// controller at once, instead of first waiting for other Jobs to end.
	DuringDowntime bool
}

func (n Needs) allScratchBytes() int64 { return n.ScratchBytes + n.ExtraScratchBytes }

// Launcher starts workers outside the controller's process.
type Launcher interface {
	// Check returns a terminal error if the configured limits can never meet the needs. It sends no request.
	Check(needs Needs) error
	// Launch returns once a new worker has accepted the connection. If Launch fails, it leaves no worker behind, and
	// its error names the cause.
	Launch(ctx context.Context, needs Needs) (Process, error)
}

// CapacityError is an error of Launch that may go away when another worker ends, such as a full node or quota.
type CapacityError struct{ Err error }

// Error implements error.
func (e *CapacityError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *CapacityError) Unwrap() error { return e.Err }

// Process is the connection to a worker that runs Serve. Close also deletes the worker and interrupts Read and Write.
// It is safe to call Close more than once.
type Process interface {
	io.ReadWriteCloser
	// Cause explains why the connection broke, for example because the worker was evicted. It is called before Close.
	Cause(ctx context.Context) error
}
