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
	w, err := q.startWorker(ctx, q.poolFor(needs), owner, needs, preempt)
	if err != nil {
		return q.fallBack(ctx, owner, needs, preempt, err)
	}
	return w, nil
}

// fallBack starts a worker in the controller if launchErr says that a Job did not start. It returns any other error.
func (q *Queue) fallBack(
	ctx context.Context, owner string, needs Needs, preempt func(), launchErr error,
) (*Worker, error) {
	if fault.ReasonOf(launchErr, "") != backupsv1alpha1.ReasonWorkerUnavailable {
		return nil, launchErr
	}
	need := needs.allScratchBytes()
	if needs.DuringDowntime {
		// Clients are stopped, so the task is tried even without the space that it may not need.
		need = needs.ScratchBytes
	}
	fitsController := q.Local.Scratch.Check(need) == nil
	if needs.NoFallback || !fitsController {
		return nil, launchErr
	}

	w, err := q.startWorker(ctx, &q.large, owner, needs, preempt)
	if isTooSmall(err) {
		return nil, doesNotFit(launchErr)
	}
	if err != nil {
		return nil, err
	}
	// The disk is read only now, because it may have filled up during the wait for the slot.
	if q.risksEvictions(needs) {
		_ = w.Close()
		return nil, fmt.Errorf("%w. The controller's node has too little disk space to spare as well", launchErr)
	}

	log.FromContext(ctx).Info("the controller runs a task itself, because its worker Job did not start",
		"purpose", needs.Purpose, "cause", launchErr.Error())
	w.launchErr = launchErr
	return w, nil
}

// risksEvictions reports whether a task would fill the disk of the controller's node so far that Pods are evicted. A
// snapshot that is small by default is exempt, because the controller normally handles those anyway.
func (q *Queue) risksEvictions(needs Needs) bool {
	if q.SpareBytes == nil || needs.SnapshotBytes <= DefaultSmallBytes {
		return false
	}
	return needs.allScratchBytes() > q.SpareBytes()
}

// explainFailure returns the error to report for a task. If the worker stands in for a Job and has turned out to be too
// small, the cause is that the Job did not start. That error is transient, so the task is tried again. The worker is
// closed, so that the next attempt asks for a Job instead of reusing it.
func (w *Worker) explainFailure(taskErr error) error {
	if w.launchErr == nil || !isTooSmall(taskErr) {
		return taskErr
	}
	_ = w.Close()
	return doesNotFit(w.launchErr)
}

// isTooSmall reports whether an error says that a worker lacks memory or scratch space.
func isTooSmall(err error) bool {
	reason := fault.ReasonOf(err, "")
	return reason == backupsv1alpha1.ReasonMemoryTooSmall || reason == backupsv1alpha1.ReasonScratchTooSmall
}

func doesNotFit(launchErr error) error {
	return fmt.Errorf("%w. The task does not fit into the controller either", launchErr)
}
