package worker

import (
	"context"
	"errors"
	"net"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// localProcess is a worker in the controller's process. The embedded connection is the controller's end of a pipe.
type localProcess struct {
	net.Conn
	space *scratch.Workspace
	done  chan struct{}
	err   error // read after done is closed
}

// serveLocally starts a worker in a goroutine. The worker outlives the context: it runs until its connection is closed,
// and then closes the workspace.
func serveLocally(ctx context.Context, env Environment, space *scratch.Workspace) *localProcess {
	controllerEnd, workerEnd := net.Pipe()
	p := &localProcess{Conn: controllerEnd, space: space, done: make(chan struct{})}

	go func() {
		defer close(p.done)
		s := &session{Environment: env, space: space}
		err := s.serve(context.WithoutCancel(ctx), workerEnd)
		p.err = errors.Join(err, workerEnd.Close(), space.Close())
	}()
	return p
}

// Close ends the worker, and waits until the worker has freed its space.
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
