package worker

import (
	"cmp"
	"context"
	"errors"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// To preempt a background task is to cancel it for the sake of a restore. The task starts over later. Preemption does
// not always free the capacity that the restore lacks. So restores preempt only at intervals, and background tasks can
// finish in between.
const (
	// preemptJobsInterval is how long the restores of a namespace preempt no Jobs, after a preemption that did not
	// help.
	preemptJobsInterval = 30 * time.Minute
	// preemptLocalInterval is the time between two preemptions of the tasks in the controller.
	preemptLocalInterval = time.Minute
	// reclaimTime is how long the tasks in the controller get to free their space.
	reclaimTime = 5 * time.Second
)

// closeIdleInterval is how often a waiting restore reclaims scratch space from idle restores.
const closeIdleInterval = time.Second

func lacksCapacity(err error) bool { return errors.As(err, new(*CapacityError)) }

// launch starts a worker outside the controller. The worker also gets the ExtraScratchBytes, unless the limits or the
// cluster cannot provide them.
func (q *Queue) launch(ctx context.Context, needs Needs, forRestore bool) (Process, error) {
	needs.Background = !forRestore

	// A restore waits for capacity, unless it has already stopped etcd's clients. During that downtime, it falls back
	// on a worker in the controller instead of waiting.
	waitsForCapacity := forRestore && !needs.DuringDowntime
	launch := q.Launcher.Launch
	if waitsForCapacity {
		launch = q.launchWithPriority
	}

	withExtraSpace := needs
	withExtraSpace.ScratchBytes = needs.allScratchBytes()
	if needs.ExtraScratchBytes != 0 && q.Check(withExtraSpace) == nil {
		process, err := launch(ctx, withExtraSpace)
		if !lacksCapacity(err) {
			return process, err
		}
	}
	return launch(ctx, needs)
}

// launchWithPriority starts the worker of a restore. The restore has a slot, but its Job may still not start, because
// the cluster may have capacity for fewer than MaxJobs workers. The restore then preempts the background tasks and the
// idle Jobs. If that is not enough, it waits for other restores to end.
func (q *Queue) launchWithPriority(ctx context.Context, needs Needs) (Process, error) {
	process, err := q.Launcher.Launch(ctx, needs)

	_, preemptedInVain := q.preemptedInVain.Get(needs.Namespace)
	mayPreempt := !preemptedInVain
	if lacksCapacity(err) && mayPreempt {
		preemptedAny, resume := q.jobs.pauseBackground()
		if preemptedAny {
			// The preemption counts as in vain until a launch succeeds.
			q.preemptedInVain.Set(needs.Namespace, true, preemptJobsInterval)
			process, err = q.Launcher.Launch(ctx, needs)
		}
		resume()
	}

	for lacksCapacity(err) {
		if !q.jobs.awaitWorkerEnd(ctx, mayPreempt) {
			return nil, cmp.Or(ctx.Err(), err)
		}
		process, err = q.Launcher.Launch(ctx, needs)
	}

	if err == nil {
		q.preemptedInVain.Delete(needs.Namespace)
	}
	return process, err
}

// Workspace opens a directory for a restore in the controller's scratch space. If that space is short, background
// tasks and idle restores have to give up their share. A restore is idle between two of its steps.
func (q *Queue) Workspace(ctx context.Context, need int64) (*scratch.Workspace, error) {
	// With a cancelled context, Open succeeds if the space is free now, and otherwise returns context.Canceled.
	cancelled, cancel := context.WithCancel(context.Background())
	cancel()
	space, err := q.Local.Scratch.Open(cancelled, need) //nolint:contextcheck // this attempt must not wait
	if !errors.Is(err, context.Canceled) {
		return space, err
	}

	whileWaiting, stop := context.WithCancel(ctx)
	defer stop()
	go wait.UntilWithContext(whileWaiting, func(context.Context) { q.closeIdle(usesLocalScratch) }, closeIdleInterval)
	go wait.UntilWithContext(whileWaiting, q.preemptLocalTasks, preemptLocalInterval)
	return q.Local.Scratch.Open(ctx, need)
}

// usesLocalScratch reports whether an idle entry takes up scratch space in the controller. Open keys always do.
func usesLocalScratch(key idleKey, entry *idleEntry) bool {
	if w, isWorker := entry.value.(*Worker); isWorker {
		return w.InController()
	}
	return key.kind == idleKeys
}

// preemptLocalTasks cancels the background tasks in the controller, and keeps them from starting again for a while.
func (q *Queue) preemptLocalTasks(ctx context.Context) {
	_, resumeSmall := q.small.pauseBackground()
	defer resumeSmall()
	_, resumeLarge := q.large.pauseBackground()
	defer resumeLarge()
	_, resumeTransfers := q.backupTransfers.pauseBackground()
	defer resumeTransfers()

	select {
	case <-time.After(reclaimTime):
	case <-ctx.Done():
	}
}
