package worker

import (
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

// launch keeps the order of the queue in a cluster that holds fewer than MaxJobs workers. A restore then preempts the background tasks
// and the idle Jobs, and waits for other restores.
func (q *Queue) launch(ctx context.Context, n Needs, restore bool) (Process, error) {
	p, err := q.launchWithExtraSpace(ctx, n)
	if !restore || ctx.Value(downtimeKey{}) != nil {
		return p, err
	}
	if _, inVain := q.preempted.Get(n.Namespace); lacksCapacity(err) && !inVain {
		found, resume := q.jobs.pause()
		if found {
			q.preempted.Set(n.Namespace, true, preemptJobsInterval)
			p, err = q.Launcher.Launch(ctx, n)
		}
		resume()
	}
	for lacksCapacity(err) {
		ended := q.jobs.nextEnd()
		if ended == nil {
			return nil, err
		}
		if err := scratch.Await(ctx, ended); err != nil {
			return nil, err
		}
		p, err = q.Launcher.Launch(ctx, n)
	}
	if err == nil {
		q.preempted.Delete(n.Namespace)
	}
	return p, err
}

// launchWithExtraSpace does without ExtraScratchBytes if the limits or the cluster cannot provide them.
func (q *Queue) launchWithExtraSpace(ctx context.Context, n Needs) (Process, error) {
	larger := n
	if larger.ScratchBytes += n.ExtraScratchBytes; larger != n && q.Check(larger) == nil {
		if p, err := q.Launcher.Launch(ctx, larger); !lacksCapacity(err) {
			return p, err
		}
	}
	return q.Launcher.Launch(ctx, n)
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
	go wait.UntilWithContext(waiting, q.reclaimSpace, reclaimInterval)
	return q.Local.Scratch.Open(ctx, need)
}

func (q *Queue) reclaimSpace(ctx context.Context) {
	_, resumeSmall := q.small.pause()
	defer resumeSmall()
	_, resumeLarge := q.large.pause()
	defer resumeLarge()
	q.dropIdle(func(key idleKey, _ *idler) bool { return key.kind == idleKeys })
	select {
	case <-time.After(reclaimTime):
	case <-ctx.Done():
	}
}
