package worker

import (
	"cmp"
	"context"
	"errors"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// A restore may lack capacity that no preemption frees. These intervals let the background tasks finish all the same.
const (
	preemptJobsInterval = 30 * time.Minute
	reclaimInterval     = time.Minute
	// reclaimTime is how long the tasks in the controller get to free their space.
	reclaimTime = 5 * time.Second
)

func lacksCapacity(err error) bool { return errors.As(err, new(*CapacityError)) }

// launch does without ExtraScratchBytes if the limits or the cluster cannot provide them.
func (q *Queue) launch(ctx context.Context, n Needs, restore bool) (Process, error) {
	launch := q.Launcher.Launch
	if restore && ctx.Value(downtimeKey{}) == nil {
		launch = q.launchFirst
	}
	larger := n
	if larger.ScratchBytes = n.allScratchBytes(); larger != n && q.Check(larger) == nil {
		if p, err := launch(ctx, larger); !lacksCapacity(err) {
			return p, err
		}
	}
	return launch(ctx, n)
}

// launchFirst keeps the order of the queue in a cluster that holds fewer than MaxJobs workers. A restore then preempts the background
// tasks and the idle Jobs, and waits for other restores.
func (q *Queue) launchFirst(ctx context.Context, n Needs) (Process, error) {
	p, err := q.Launcher.Launch(ctx, n)
	_, inVain := q.preempted.Get(n.Namespace)
	if lacksCapacity(err) && !inVain {
		found, resume := q.jobs.pause()
		if found {
			q.preempted.Set(n.Namespace, true, preemptJobsInterval)
			p, err = q.Launcher.Launch(ctx, n)
		}
		resume()
	}
	for lacksCapacity(err) {
		if !q.jobs.awaitEnd(ctx, !inVain) {
			return nil, cmp.Or(ctx.Err(), err)
		}
		p, err = q.Launcher.Launch(ctx, n)
	}
	if err == nil {
		q.preempted.Delete(n.Namespace)
	}
	return p, err
}

// Workspace opens a workspace in the controller for a restore. If space is short, background tasks and idle restores give theirs up.
func (q *Queue) Workspace(ctx context.Context, need int64) (*scratch.Workspace, error) {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	w, err := q.Local.Scratch.Open(now, need) //nolint:contextcheck // this attempt must not wait
	if !errors.Is(err, context.Canceled) {
		return w, err
	}
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	go wait.UntilWithContext(waiting, func(context.Context) { q.dropIdle(inController) }, time.Second)
	go wait.UntilWithContext(waiting, q.preemptLocalTasks, reclaimInterval)
	return q.Local.Scratch.Open(ctx, need)
}

func inController(_ idleKey, i *idler) bool {
	w, isWorker := i.Closer.(*Worker)
	return !isWorker || w.InController()
}

func (q *Queue) preemptLocalTasks(ctx context.Context) {
	_, resumeSmall := q.small.pause()
	defer resumeSmall()
	_, resumeLarge := q.large.pause()
	defer resumeLarge()
	select {
	case <-time.After(reclaimTime):
	case <-ctx.Done():
	}
}
