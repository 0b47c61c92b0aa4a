// Package worker runs the heavy tasks on snapshots. A worker holds one snapshot in its scratch space. It runs in the controller's process
// if the snapshot is small, and otherwise wherever a Launcher starts it. Both kinds serve the same protocol.
//
//   - queue.go and pool.go decide who gets a worker, and which kind. idle.go keeps a restore's worker between its steps.
//   - capacity.go puts restores first when nodes or scratch space are short, and probe.go checks that a worker would start.
//   - reads.go limits what restores read in the controller itself.
//   - worker.go and keys.go are the controller's side of the protocol, and serve.go is the worker's.
//   - tasks.go and testrestore.go do the work, on the objects that remote.go describes.
package worker

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"k8s.io/apimachinery/pkg/util/cache"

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
	// small and large are for workers in the controller. reading and longReading are for what the controller reads itself. Their holders
	// never wait for scratch space, so they may hold some.
	small, large, jobs, reading, longReading pool
	// preempted has the namespaces whose restores have recently preempted the background Jobs, and have not got a worker since.
	preempted *cache.Expiring

	mu     sync.Mutex
	idle   map[idleKey]*idler
	probes map[string]*probe // by namespace
}

// NewQueue returns an empty Queue.
func NewQueue(o Options) *Queue {
	o.MaxJobs, o.SmallBytes = cmp.Or(o.MaxJobs, DefaultMaxJobs), cmp.Or(o.SmallBytes, DefaultSmallBytes)
	return &Queue{
		Options: o, idle: map[idleKey]*idler{}, probes: map[string]*probe{},
		small: pool{name: "small", capacity: smallSlots}, large: pool{name: "large", capacity: 1},
		jobs: pool{name: "jobs", capacity: o.MaxJobs}, reading: pool{name: "reading", capacity: smallSlots},
		longReading: pool{name: "long-reading", capacity: smallSlots / 2}, preempted: cache.NewExpiring(),
	}
}

func (q *Queue) poolOf(n Needs) *pool {
	switch {
	case q.Launches(n):
		return &q.jobs
	case n.SnapshotBytes > q.SmallBytes:
		return &q.large
	}
	return &q.small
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

type downtimeKey struct{}

// DuringDowntime returns a context for a restore whose clients are stopped. If no Job starts for it, it uses the controller.
func DuringDowntime(ctx context.Context) context.Context {
	return context.WithValue(ctx, downtimeKey{}, true)
}

// Acquire returns a worker for a restore: the one that it has kept if that fits, and otherwise a new one.
func (q *Queue) Acquire(ctx context.Context, n Needs) (*Worker, error) {
	if w, ok := q.take(ctx, idleWorker).(*Worker); ok {
		fits := w.slot.pool == &q.large || w.slot.pool == q.poolOf(n) && q.Check(n) == nil
		if has := w.needs.allScratchBytes(); fits && n.allScratchBytes() <= has+has/16 { // a Job's volume has more to spare
			w.slot.setPreempt(nil)
			return w, nil
		}
		_ = w.Close()
	}
	w, err := q.start(ctx, q.poolOf(n), n.Namespace, n, nil)
	unavailable := fault.ReasonOf(err, "") == backupsv1alpha1.ReasonWorkerUnavailable
	if unavailable && ctx.Value(downtimeKey{}) != nil && q.Local.Scratch.Check(n.ScratchBytes) == nil {
		return q.start(ctx, &q.large, n.Namespace, n, nil)
	}
	return w, err
}

// Background runs a task that restores may preempt, and repeats it after each preemption. Owners take turns.
func (q *Queue) Background(ctx context.Context, owner string, n Needs, do func(context.Context, *Worker) error) error {
	for {
		attempt, cancel := context.WithCancelCause(ctx)
		w, err := q.start(attempt, q.poolOf(n), owner, n, func() { cancel(errPreempted) })
		if err == nil {
			err = do(attempt, w)
			_ = w.Close()
		}
		if cancel(nil); err == nil || !errors.Is(context.Cause(attempt), errPreempted) {
			return err
		}
	}
}

func (q *Queue) start(ctx context.Context, from *pool, owner string, n Needs, preempt func()) (*Worker, error) {
	if err := q.Check(n); err != nil {
		return nil, err
	}
	s, err := from.acquire(ctx, owner, preempt)
	if err != nil {
		return nil, err
	}
	var p Process
	if from == &q.jobs {
		p, err = q.launch(ctx, n, s.restore)
	} else {
		p, err = q.startLocal(ctx, n, s.restore)
	}
	if err != nil {
		s.release()
		return nil, err
	}
	from.change(func() { s.started = true })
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
