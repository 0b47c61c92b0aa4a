// Package worker runs the heavy tasks on snapshots. A worker holds one snapshot in its scratch space. It runs in the controller's process
// if the snapshot is small, and otherwise wherever a Launcher starts it. Both kinds serve the same protocol.
//
//   - queue.go and pool.go decide who gets a worker, and which kind. idle.go keeps a restore's worker between its steps.
//   - worker.go and keys.go are the controller's side of the protocol, and serve.go is the worker's.
//   - tasks.go and testrestore.go do the work, on the objects that remote.go describes.
package worker

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// The defaults of Options.
const (
	DefaultMaxJobs    = 8
	DefaultSmallBytes = 32 << 20
)

// smallSlots is how many small snapshots fit into the controller's memory at once.
const smallSlots = 4

var errPreempted = errors.New("a restore needs the worker")

// Options configures a Queue.
type Options struct {
	// Local is for the workers in the controller. The Queue limits their number, so its scratch folder should not.
	Local Environment
	// Launcher starts the workers for large snapshots. Without one, they run in the controller too, one at a time.
	Launcher Launcher
	MaxJobs  int
	// SmallBytes is the size up to which a snapshot is small. If it is negative, none is.
	SmallBytes int64
}

// Queue hands out workers.
type Queue struct {
	Options
	// reading is for what the controller reads itself. Its holders never wait for scratch space, so they may hold some.
	small, large, reading pool

	mu     sync.Mutex
	idle   map[idleKey]*idler
	probes map[string]*probe // by namespace
}

// NewQueue returns an empty Queue.
func NewQueue(o Options) *Queue {
	if o.MaxJobs, o.SmallBytes = cmp.Or(o.MaxJobs, DefaultMaxJobs), cmp.Or(o.SmallBytes, DefaultSmallBytes); o.Launcher == nil {
		o.MaxJobs = 1
	}
	return &Queue{
		Options: o, idle: map[idleKey]*idler{}, probes: map[string]*probe{},
		small: pool{name: "small", capacity: smallSlots}, large: pool{name: "large", capacity: o.MaxJobs},
		reading: pool{name: "reading", capacity: smallSlots},
	}
}

func (q *Queue) poolOf(n Needs) *pool {
	if n.SnapshotBytes <= q.SmallBytes {
		return &q.small
	}
	return &q.large
}

// Launches reports whether such a worker runs outside the controller.
func (q *Queue) Launches(n Needs) bool { return q.Launcher != nil && n.SnapshotBytes > q.SmallBytes }

// Check returns a terminal error if such a worker can never have enough scratch space.
func (q *Queue) Check(n Needs) error {
	if q.Launches(n) {
		return q.Launcher.Check(n)
	}
	return q.Local.Scratch.Check(n.ScratchBytes)
}

// Acquire returns a worker for a restore: the one that it has kept if that fits, and otherwise a new one.
func (q *Queue) Acquire(ctx context.Context, n Needs) (*Worker, error) {
	if w, ok := q.take(ctx, idleWorker).(*Worker); ok {
		if w.slot.pool == q.poolOf(n) && n.ScratchBytes <= w.needs.ScratchBytes/4*5 && q.Check(n) == nil {
			w.slot.setPreempt(nil)
			return w, nil
		}
		_ = w.Close()
	}
	return q.start(ctx, n.Namespace, n, nil)
}

// Background runs a task that restores may preempt, and repeats it until it ends by itself. Owners take turns.
func (q *Queue) Background(ctx context.Context, owner string, n Needs, do func(context.Context, *Worker) error) error {
	for {
		attempt, cancel := context.WithCancelCause(ctx)
		w, err := q.start(attempt, owner, n, func() { cancel(errPreempted) })
		if err == nil {
			err = do(attempt, w)
			_ = w.Close()
		}
		if cancel(nil); err == nil || !errors.Is(context.Cause(attempt), errPreempted) {
			return err
		}
	}
}

func (q *Queue) start(ctx context.Context, owner string, n Needs, preempt func()) (w *Worker, err error) {
	if err := q.Check(n); err != nil {
		return nil, err
	}
	s, err := q.poolOf(n).acquire(ctx, owner, preempt)
	if err != nil {
		return nil, err
	}
	var p Process
	if q.Launches(n) {
		p, err = q.Launcher.Launch(ctx, n)
	} else {
		p, err = q.startLocal(ctx, n, s.restore)
	}
	if err != nil {
		s.release()
		return nil, err
	}
	return newWorker(p, s, n), nil
}

func (q *Queue) startLocal(ctx context.Context, n Needs, restore bool) (Process, error) {
	open := q.Local.Scratch.Open
	if restore {
		open = q.Workspace
	}
	space, err := open(ctx, n.ScratchBytes)
	if err != nil {
		return nil, err
	}
	return serveLocally(ctx, q.Local, space), nil
}

// Workspace opens a workspace in the controller for a restore. If space is short, background tasks and idle restores give theirs up.
func (q *Queue) Workspace(ctx context.Context, need int64) (*scratch.Workspace, error) {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	w, err := q.Local.Scratch.Open(now, need) //nolint:contextcheck // this attempt must not wait
	if !errors.Is(err, context.Canceled) {
		return w, err
	}
	// Repeat that while waiting, because a preempted task may get the space back first.
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	go wait.UntilWithContext(waiting, func(context.Context) { q.reclaimSpace() }, time.Second)
	return q.Local.Scratch.Open(ctx, need)
}

func (q *Queue) reclaimSpace() {
	if q.small.preemptAll(); q.Launcher == nil {
		q.large.preemptAll()
	}
	q.dropIdle(func(key idleKey, _ *idler) bool { return key.kind == idleKeys })
}

// Read runs a function of a restore that needs memory in the controller, but no worker.
func (q *Queue) Read(ctx context.Context, namespace string, read func() error) error {
	s, err := q.reading.acquire(ctx, namespace, nil)
	if err != nil {
		return err
	}
	defer s.release()
	return read()
}

const (
	// probeTimeout bounds a probe's wait in the queue and for its worker, and probeLifetime the age of its result.
	probeTimeout  = 6 * time.Minute
	probeLifetime = time.Minute
)

type probe struct {
	done chan struct{}
	err  error
}

// Probe checks that a restore would get such a worker now, and that the snapshot fits into the controller's scratch space. The check
// outlives the context, so a caller that cannot wait gets a waiting fault, and the result at a later call.
func (q *Queue) Probe(ctx context.Context, n Needs) error {
	q.mu.Lock()
	p := q.probes[n.Namespace]
	forget := func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.probes[n.Namespace] == p {
			delete(q.probes, n.Namespace)
		}
	}
	if p == nil {
		p = &probe{done: make(chan struct{})}
		q.probes[n.Namespace] = p
		go func() {
			p.err = q.probe(context.WithoutCancel(ctx), n)
			close(p.done)
			time.AfterFunc(probeLifetime, forget)
		}()
	}
	q.mu.Unlock()
	select {
	case <-p.done:
		if forget(); !errors.Is(p.err, context.DeadlineExceeded) {
			return p.err
		}
	case <-ctx.Done():
	}
	return fault.Waitingf(backupsv1alpha1.ReasonWaitingForSlot, "waiting until a worker has started, or other restores have freed one")
}

func (q *Queue) probe(ctx context.Context, n Needs) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	space, err := q.Workspace(ctx, n.SnapshotBytes)
	if err != nil {
		return err
	}
	_ = space.Close()
	w, err := q.start(ctx, n.Namespace, n, nil)
	if err != nil {
		return err
	}
	return w.Close()
}
