package delegation

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// pollInterval is how often a waiting job checks the caches for what it waits for.
const pollInterval = 2 * time.Second

// progress is what a job reports after one reconcile.
type progress struct {
	phase   string
	reason  string
	message string
	// requeueAfter is when to reconcile the job again. With 0, only an event causes the next reconcile.
	requeueAfter time.Duration
	// expiresOnError reports that repeated errors may fail the job at the queue limit, because no delegate works for it.
	expiresOnError bool
}

// BackupJobs and RestoreJobs have the same phases.
const (
	phasePending   = string(backupsv1alpha1.BackupJobPending)
	phaseRunning   = string(backupsv1alpha1.BackupJobRunning)
	phaseSucceeded = string(backupsv1alpha1.BackupJobSucceeded)
	phaseFailed    = string(backupsv1alpha1.BackupJobFailed)
)

// setJobStatus sets a job's status fields, in memory, from the result of one reconcile. It returns the error if the
// reconcile has to be retried.
//
// A terminal error fails the job, and becomes its message. The tenant does not see the text of any other error.
func (c *Controllers) setJobStatus(job client.Object, fields statemachine.Status, current progress, err error) error {
	mayExpire := true
	var retryErr error
	if fault.ClassOf(err) == fault.Terminal {
		current = progress{phase: phaseFailed, reason: fault.ReasonOf(err, ""), message: err.Error()}
	} else if err != nil {
		retryErr = err
		failedBefore := status.ReadyReason(*fields.Conditions) == backupsv1alpha1.ReasonRetrying
		mayExpire = current.expiresOnError && failedBefore
		current = progress{
			phase:   phasePending,
			reason:  backupsv1alpha1.ReasonRetrying,
			message: "a request failed: the controller's log has the cause",
		}
	}

	now := metav1.NewTime(c.Now())
	if current.phase == phasePending && mayExpire && c.isPastQueueLimit(job) {
		current = progress{
			phase:   phaseFailed,
			reason:  backupsv1alpha1.ReasonQueueLimitExceeded,
			message: "not finished within a day: " + current.message,
		}
	}

	started := *fields.StartedAt != nil
	pending := current.phase == phasePending
	// A job that has started never returns to Pending, not even after an error.
	if !pending || !started {
		*fields.Phase = current.phase
	}
	if !pending && !started {
		*fields.StartedAt = &now
	}
	*fields.Message = status.Truncate(current.message)

	conditions := status.Conditions{List: fields.Conditions, Generation: job.GetGeneration()}
	switch current.phase {
	case phaseSucceeded:
		*fields.CompletedAt = &now
		conditions.Done(current.reason, "%s", current.message)
	case phaseFailed:
		*fields.CompletedAt = &now
		conditions.Failed(current.reason, "%s", current.message)
	default:
		conditions.Progressing(current.reason, "%s", current.message)
	}
	return retryErr
}

// isPastQueueLimit reports whether a job is too old to wait any longer, or to get a delegate.
func (c *Controllers) isPastQueueLimit(job client.Object) bool {
	return c.Now().Sub(job.GetCreationTimestamp().Time) > lock.DefaultQueueLimit
}

// requeue returns the result of a reconcile. After an error it sets no timer, because the work queue retries with
// backoff.
func requeue(after time.Duration, err error) (reconcile.Result, error) {
	if err != nil {
		return reconcile.Result{}, err
	}
	return reconcile.Result{RequeueAfter: after}, nil
}

// getConfirmingMiss reads an object from the cache, and confirms a cache miss with the API server.
func (c *Controllers) getConfirmingMiss(
	ctx context.Context, key client.ObjectKey, into client.Object,
) (found bool, err error) {
	err = c.Get(ctx, key, into)
	if apierrors.IsNotFound(err) {
		err = c.Reader.Get(ctx, key, into)
	}
	if err != nil {
		return false, client.IgnoreNotFound(err)
	}
	return true, nil
}

// deleteByUID deletes an object. It does nothing if the object is gone, or if another object has taken its name.
func (c *Controllers) deleteByUID(ctx context.Context, o client.Object) error {
	err := c.Delete(ctx, o, client.Preconditions{UID: new(o.GetUID())}, actionlog.Quiet)
	if apierrors.IsConflict(err) {
		return nil
	}
	return client.IgnoreNotFound(err)
}
