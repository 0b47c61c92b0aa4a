package worker

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// startAnywhere starts a worker in the controller or in a Job, depending on the size of the snapshot. If a Job does not
// start, the task gets a worker in the controller instead, provided that it fits into the controller's scratch space.
// Such workers run one at a time. A background task passes the function that preempts it, and a restore passes nil.
func (q *Queue) startAnywhere(ctx context.Context, owner string, needs Needs, preempt func()) (*Worker, error) {
	w, launchErr := q.startWorker(ctx, q.poolFor(needs), owner, needs, preempt)
	if fault.ReasonOf(launchErr, "") != backupsv1alpha1.ReasonWorkerUnavailable {
		return w, launchErr
	}
	if fitsController := q.Local.Scratch.Check(needs.ScratchBytes) == nil; !fitsController {
		return nil, launchErr
	}

	log.FromContext(ctx).Info("the controller runs a task itself, because its worker Job did not start",
		"purpose", needs.Purpose, "cause", launchErr.Error())
	w, err := q.startWorker(ctx, &q.large, owner, needs, preempt)
	if err != nil {
		return nil, err
	}
	w.launchErr = launchErr
	return w, nil
}

// explainFailure returns the error to report for a task. If the worker stands in for a Job and has turned out to be too
// small, the cause is that the Job did not start. That error is transient, so the task is tried again.
func (w *Worker) explainFailure(taskErr error) error {
	if w.launchErr == nil {
		return taskErr
	}
	switch fault.ReasonOf(taskErr, "") {
	case backupsv1alpha1.ReasonMemoryTooSmall, backupsv1alpha1.ReasonScratchTooSmall:
		return fmt.Errorf("%w. The task does not fit into the controller either", w.launchErr)
	default:
		return taskErr
	}
}
