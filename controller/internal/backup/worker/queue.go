// Package worker runs the heavy tasks on snapshots. A worker holds one snapshot in its scratch space. It runs in the
// controller's process if the snapshot is small, and otherwise wherever a Launcher starts it, which is a Kubernetes
// Job. Both kinds of worker serve the same protocol.
//
// A worker serves either a restore or a background task, such as the verification of a Backup. Restores go first, and
// may preempt a background task: the task is cancelled, and later starts over. The owner of a task is the party among
// which workers are shared fairly, usually a tenant's namespace.
//
//   - queue.go and pool.go decide who gets a worker, and which kind. idle.go keeps a restore's worker between steps.
//   - excerpt.go keeps what a restore has read of a change log. handover.go lets a restore reuse its dry run's reads.
//   - progress.go reports how much a long download has read.
//   - early.go starts the Job of a restore while that restore is busy with its change log.
//   - capacity.go puts restores first when nodes or scratch space are short.
//   - fallback.go moves a task to the controller if its Job does not start.
//   - probe.go checks that a worker would start, and checkstore.go that it reaches the object store.
//   - reads.go limits what restores read in the controller itself.
//   - transfer.go limits the snapshots that the controller streams to a private store, and relay.go lets workers read one.
//   - worker.go is the controller's side of the protocol, and serve.go is the worker's. errors.go carries the error
//     of a task from the worker to the controller.
//   - launcher.go is the interface to workers outside the controller, and local.go runs a worker inside it.
//   - tasks.go and testrestore.go do the work, on the objects that remote.go describes.
//   - keys.go reads the keys of a worker's snapshot. livekeys.go sends the keys of a running etcd to a worker.
package worker

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"golang.org/x/sync/semaphore"
	"k8s.io/apimachinery/pkg/util/cache"
)

// The defaults of Options.
const (
	DefaultMaxJobs    = 8
	DefaultSmallBytes = 32 << 20
)

// smallSlots is how many small snapshots fit into the controller's memory at once.
const smallSlots = 4

var errPreempted = errors.New("a restore needs the worker")

// wasPreempted reports whether the context of an attempt has ended because a restore needed its slot.
func wasPreempted(attempt context.Context) bool {
	return errors.Is(context.Cause(attempt), errPreempted)
}

// Options configures a Queue.
type Options struct {
	// Local is the environment of the workers in the controller. The Queue limits their number, so the scratch folder
	// should not limit it too.
	Local Environment
	// Launcher starts the workers for large snapshots. If it is nil, they run in the controller too, one at a time.
	Launcher Launcher
	// MaxJobs is how many workers the Launcher may run at once.
	MaxJobs int
	// SmallBytes is the size up to which a snapshot is small. If it is negative, no snapshot is small.
	SmallBytes int64
	// SpareBytes, if set, returns how much the controller can write before its node's kubelet evicts Pods. It limits
	// only the tasks whose Job did not start.
	SpareBytes func() int64
}

// Queue hands out workers.
type Queue struct {
	Options

	// small and large have the slots for workers in the controller, and jobs has those for workers outside it.
	small, large, jobs pool
	// reading and longReading have the slots for what the controller reads itself. The holder of such a slot never
	// waits for scratch space, so a caller that already holds scratch space can wait for a slot without a deadlock.
	reading, longReading pool
	// transfers and backupTransfers have the slots for the snapshots that the controller streams from etcd to a private
	// store, for restores and for backups. They are apart, so that neither waits for the other.
	transfers, backupTransfers pool
	// preemptedInVain has the namespaces whose restores have recently preempted the background Jobs, and have not got
	// a worker since.
	preemptedInVain *cache.Expiring
	// excerptMemory counts the bytes of all excerpts of change logs.
	excerptMemory *semaphore.Weighted

	mu     sync.Mutex
	idle   map[idleKey]*idleEntry
	probes map[string]*probe // by namespace
}

// NewQueue returns an empty Queue.
func NewQueue(o Options) *Queue {
	o.MaxJobs = cmp.Or(o.MaxJobs, DefaultMaxJobs)
	o.SmallBytes = cmp.Or(o.SmallBytes, DefaultSmallBytes)
	return &Queue{
		Options:         o,
		small:           pool{name: "small", capacity: smallSlots},
		large:           pool{name: "large", capacity: 1},
		jobs:            pool{name: "jobs", capacity: o.MaxJobs},
		reading:         pool{name: "reading", capacity: smallSlots},
		longReading:     pool{name: "long-reading", capacity: smallSlots / 2},
		transfers:       pool{name: "transfers", capacity: smallSlots},
		backupTransfers: pool{name: "backup-transfers", capacity: MaxBackupTransfers},
		preemptedInVain: cache.NewExpiring(),
		excerptMemory:   semaphore.NewWeighted(maxAllExcerptsBytes),
		idle:            map[idleKey]*idleEntry{},
		probes:          map[string]*probe{},
	}
}

func (q *Queue) poolFor(needs Needs) *pool {
	switch {
	case q.Launches(needs):
		return &q.jobs
	case needs.SnapshotBytes > q.SmallBytes:
		return &q.large
	default:
		return &q.small
	}
}

// Launches reports whether a worker with these needs runs outside the controller.
func (q *Queue) Launches(needs Needs) bool {
	return q.Launcher != nil && needs.SnapshotBytes > q.SmallBytes
}

// Check returns a terminal error if a worker with these needs can never have enough scratch space.
func (q *Queue) Check(needs Needs) error {
	if q.Launches(needs) {
		return q.Launcher.Check(needs)
	}
	return q.Local.Scratch.Check(needs.ScratchBytes)
}

// Acquire returns a worker for a restore. It reuses the worker that the restore has kept if that worker meets the
// needs, and otherwise starts a new worker.
func (q *Queue) Acquire(ctx context.Context, restore Restore, needs Needs) (*Worker, error) {
	// An early start preempts nothing, so a start that lacked capacity is repeated below.
	if err := q.awaitEarlyStart(ctx, restore, needs); err != nil && !lacksCapacity(err) {
		return q.fallBack(ctx, needs.Namespace, needs, notPreemptible, err)
	}

	if kept, ok := q.takeIdle(jobKey(restore.JobUID, idleWorker)).(*Worker); ok {
		if q.canReuse(kept, needs) {
			kept.slot.setPreempt(notPreemptible)
			return kept, nil
		}
		_ = kept.Close()
	}

	return q.startAnywhere(ctx, needs.Namespace, needs, notPreemptible)
}

// canReuse reports whether the worker that a restore has kept meets the needs of the restore's next step.
func (q *Queue) canReuse(kept *Worker, needs Needs) bool {
	// A worker in the large pool may stand in for a Job that did not start, so it suits a snapshot of any size.
	if kept.slot.pool != &q.large {
		if kept.slot.pool != q.poolFor(needs) {
			return false
		}
		if q.Check(needs) != nil {
			return false
		}
	}

	return hasSpaceFor(kept.needs, needs)
}

// hasSpaceFor reports whether a worker that was sized for other needs has enough scratch space.
func hasSpaceFor(sizedFor, needs Needs) bool {
	// A Job's volume is larger than requested, so a slightly higher need still fits.
	requested := sizedFor.allScratchBytes()
	tolerance := requested / 16
	return needs.allScratchBytes() <= requested+tolerance
}

// Background runs a task that restores may preempt, and repeats the task after each preemption. Owners take turns.
func (q *Queue) Background(
	ctx context.Context, owner string, needs Needs, do func(context.Context, *Worker) error,
) error {
	for {
		attempt, cancel := context.WithCancelCause(ctx)
		preempt := func() { cancel(errPreempted) }

		w, err := q.startAnywhere(attempt, owner, needs, preempt)
		if err == nil {
			err = do(attempt, w)
			_ = w.Close()
		}
		cancel(nil)

		if err == nil {
			return nil
		}
		if !wasPreempted(attempt) {
			return err
		}
	}
}

// startWorker waits for a slot in a pool, and starts a worker in that slot. A background task passes the function that
// preempts it, and a restore passes nil.
func (q *Queue) startWorker(
	ctx context.Context, from *pool, owner string, needs Needs, preempt func(),
) (*Worker, error) {
	if err := q.Check(needs); err != nil {
		return nil, err
	}
	s, err := from.acquire(ctx, owner, preempt)
	if err != nil {
		return nil, err
	}

	var process Process
	if from == &q.jobs {
		process, err = q.launch(ctx, needs, s.forRestore)
	} else {
		process, err = q.startLocal(ctx, needs, s.forRestore)
	}
	if err != nil {
		s.release()
		return nil, err
	}

	from.update(func() { s.workerStarted = true })
	return newWorker(process, s, needs), nil
}

// startLocal starts a worker in the controller. Only a restore may take scratch space away from other tasks.
func (q *Queue) startLocal(ctx context.Context, needs Needs, forRestore bool) (Process, error) {
	openWorkspace := q.Local.Scratch.Open
	if forRestore {
		openWorkspace = q.Workspace
	}
	space, err := openWorkspace(ctx, needs.ScratchBytes)
	if err != nil {
		return nil, err
	}
	return serveLocally(ctx, q.Local, space), nil
}
