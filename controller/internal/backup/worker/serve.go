package worker

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Environment is what a worker has to work with.
type Environment struct {
	Scratch *scratch.Folder
	Tools   artifact.Tools
	// TestRestoreMemory is the limit for the etcd of a test restore in bytes, or 0 for none.
	TestRestoreMemory int64
	// OnError, if set, gets the error of each task that fails. If it ends the context of Serve, the controller does not get that error.
	OnError func(error)
}

// Task is a request to a worker. Both sides run the same program, so the protocol has no versions.
type Task interface {
	run(ctx context.Context, s *session, r *Result) error
}

// response is the answer to a Task.
type response struct {
	Result Result
	Err    *remoteError
}

// session is the state of a worker between its tasks.
type session struct {
	Environment
	space *scratch.Workspace

	name     string // of the snapshot, for messages
	file     artifact.File
	facts    artifact.Facts
	liveKeys *spool
	keys     *keyspace.Snapshot
	prefix   string // of keys
	prepared artifact.Prepared
}

// removeSnapshot frees the space of the snapshot and of what was derived from it, except a prepared copy.
func (s *session) removeSnapshot() error {
	if s.keys != nil {
		_ = s.keys.Close()
	}
	s.liveKeys.close()
	s.file, s.facts, s.keys, s.liveKeys = artifact.File{}, artifact.Facts{}, nil, nil
	return scratch.Failed(os.RemoveAll(s.space.Path(scratch.SnapshotName)))
}

// Serve runs tasks until the connection ends, which also cancels the current one.
func Serve(ctx context.Context, conn io.ReadWriter, env Environment) error {
	space, err := env.Scratch.Open(ctx, 0)
	if err != nil {
		return err
	}
	defer func() { _ = space.Close() }()
	return serve(ctx, conn, &session{Environment: env, space: space})
}

func serve(ctx context.Context, conn io.ReadWriter, s *session) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	defer func() { _ = s.removeSnapshot() }()
	tasks := make(chan Task, 1) // the controller sends one at a time
	go func() { end(receive(conn, tasks)) }()
	for out := gob.NewEncoder(conn); ; {
		select {
		case task := <-tasks:
			var r response
			err := task.run(ctx, s, &r.Result)
			if r.Err = remoteErrorOf(err); err != nil && s.OnError != nil {
				s.OnError(err)
			}
			if ctx.Err() == nil { // otherwise the result says nothing about the snapshot
				if err := out.Encode(r); err != nil {
					end(err)
				}
			}
		case <-ctx.Done():
			if err := context.Cause(ctx); !errors.Is(err, io.EOF) {
				return fmt.Errorf("serve the controller: %w", err)
			}
			return nil
		}
	}
}

func receive(conn io.Reader, tasks chan<- Task) error {
	for in := gob.NewDecoder(conn); ; {
		var task Task
		if err := in.Decode(&task); err != nil {
			return err
		}
		tasks <- task
	}
}

// localProcess is a worker in the controller's process.
type localProcess struct {
	net.Conn
	space *scratch.Workspace
	done  chan struct{}
	err   error // read after done is closed
}

func serveLocally(ctx context.Context, env Environment, space *scratch.Workspace) *localProcess {
	ours, theirs := net.Pipe()
	p := &localProcess{Conn: ours, space: space, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		p.err = errors.Join(serve(context.WithoutCancel(ctx), theirs, &session{Environment: env, space: space}), theirs.Close(), space.Close())
	}()
	return p
}

// Close waits until the worker has freed its space.
func (p *localProcess) Close() error {
	err := p.Conn.Close()
	<-p.done
	return err
}

// Cause implements Process.
func (p *localProcess) Cause(context.Context) error {
	_ = p.Close()
	return p.err
}

// sentinels are the errors that errors.Is still finds after they have crossed the connection.
var sentinels = []error{
	store.ErrNotFound, store.ErrBucketNotFound, store.ErrForbidden, store.ErrUnauthorized, store.ErrUnavailable, store.ErrTrust,
	store.ErrChanged, store.ErrRefused, mirror.ErrDamaged, mirror.ErrWrongKey, mirror.ErrLocked,
	changelog.ErrUnreachable, changelog.ErrDamaged, changelog.ErrNoLog, changelog.ErrUntrusted,
}

// remoteError is the error of a task.
type remoteError struct {
	Class           fault.Class
	Reason, Message string
	Sentinels       uint64 // a bit for each
}

func remoteErrorOf(err error) *remoteError {
	if err == nil {
		return nil
	}
	e := &remoteError{Class: fault.ClassOf(err), Reason: fault.ReasonOf(err, ""), Message: err.Error()}
	for i, sentinel := range sentinels {
		if errors.Is(err, sentinel) {
			e.Sentinels |= 1 << i
		}
	}
	return e
}

// Error implements error.
func (e *remoteError) Error() string { return e.Message }

// Unwrap returns the sentinels.
func (e *remoteError) Unwrap() (wrapped []error) {
	for i, sentinel := range sentinels {
		if e.Sentinels&(1<<i) != 0 {
			wrapped = append(wrapped, sentinel)
		}
	}
	return wrapped
}
