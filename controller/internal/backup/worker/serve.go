package worker

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// Environment is what a worker has to work with.
type Environment struct {
	Scratch *scratch.Folder
	Tools   artifact.Tools
	// TestRestoreMemory is the memory limit for the etcd of a test restore in bytes, or 0 for no limit.
	TestRestoreMemory int64
	// OnError, if set, gets the error of each task that fails. If OnError ends the context of Serve, the error is not
	// sent to the controller.
	OnError func(error)
}

// Task is a request to a worker. Both sides run the same program, so the protocol has no versions.
type Task interface {
	run(ctx context.Context, s *session, result *Result) error
}

// response is the answer to a Task.
type response struct {
	Result Result
	Err    *remoteError
	// Progress is set if the task still runs, and another response follows.
	Progress string
	// Call is set if the task still runs, and waits for a relayReply.
	Call *relayCall
}

// session is the state of a worker between its tasks.
type session struct {
	Environment
	space *scratch.Workspace
	relay *relayClient

	// Download sets snapshot and snapshotName. The name is used in messages.
	snapshot     artifact.File
	snapshotName string
	// Inspect sets facts.
	facts database.Facts
	// Inspect opens comparison, and addLiveKeys fills it.
	comparison database.Comparison
	// Inspect or readKeys opens keys, which are the snapshot's keys below keysPrefix.
	keys       *keyspace.Snapshot
	keysPrefix string
	// Prepare creates the staged copy, which is the form of the snapshot from which a restored cluster starts.
	prepared artifact.Prepared
}

// removeSnapshot frees the space of the snapshot and of everything derived from it, except the staged copy.
func (s *session) removeSnapshot() error {
	if s.keys != nil {
		_ = s.keys.Close()
	}
	s.comparison.Close()

	s.snapshot = artifact.File{}
	s.facts = database.Facts{}
	s.keys = nil
	return scratch.Failed(os.RemoveAll(s.space.Path(scratch.SnapshotName)))
}

// Serve runs tasks until the connection ends. The end of the connection also cancels the current task.
func Serve(ctx context.Context, conn io.ReadWriter, env Environment) error {
	const reservedBytes = 0 // each task reserves the space that it needs
	space, err := env.Scratch.Open(ctx, reservedBytes)
	if err != nil {
		return err
	}
	defer func() { _ = space.Close() }()

	s := &session{Environment: env, space: space}
	return s.serve(ctx, conn)
}

func (s *session) serve(ctx context.Context, conn io.ReadWriter) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	defer func() { _ = s.removeSnapshot() }()

	// A separate goroutine reads the connection, so that its end is noticed while a task runs. A buffer of one is
	// enough, because the controller sends one task at a time.
	tasks := make(chan Task, 1)
	go func() { end(receiveTasks(conn, tasks)) }()

	responses := gob.NewEncoder(conn)
	respond := func(answer response) {
		if err := responses.Encode(answer); err != nil {
			end(err)
		}
	}
	s.relay = &relayClient{send: respond, replies: tasks, ended: ctx.Done()}
	ctx = OnProgress(ctx, func(progress string) { respond(response{Progress: progress}) })
	for {
		select {
		case task := <-tasks:
			answer := s.runTask(ctx, task)
			if ctx.Err() != nil {
				// The result of a cancelled task says nothing about the snapshot, so it is not sent.
				continue
			}
			respond(answer)
		case <-ctx.Done():
			cause := context.Cause(ctx)
			if errors.Is(cause, io.EOF) {
				// The controller has closed the connection, which is the normal end of a worker.
				return nil
			}
			return fmt.Errorf("serve the controller: %w", cause)
		}
	}
}

func (s *session) runTask(ctx context.Context, task Task) response {
	var answer response
	if err := task.run(ctx, s, &answer.Result); err != nil {
		answer.Err = newRemoteError(err)
		if s.OnError != nil {
			s.OnError(err)
		}
	}
	return answer
}

// receiveTasks passes on the tasks that the controller sends, until reading fails.
func receiveTasks(conn io.Reader, tasks chan<- Task) error {
	requests := gob.NewDecoder(conn)
	for {
		var task Task
		if err := requests.Decode(&task); err != nil {
			return err
		}
		tasks <- task
	}
}
