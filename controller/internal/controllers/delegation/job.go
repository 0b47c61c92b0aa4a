package delegation

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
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

// noTimer as the delay of a decision means that only a watch event, or the retry after an error, causes the next
// reconcile.
const noTimer time.Duration = 0

// retryMessage takes the place of an error in a job's status. The error itself may name objects of another tenant.
const retryMessage = "a request failed: the controller's log has the cause"

// queueLimitFormat is the message of a job that fails at the queue limit. Its argument is what the job waited for.
const queueLimitFormat = "not finished within a day: %s"

// jobState is the part of the observed state that BackupJobs and RestoreJobs have in common.
type jobState struct {
	// pastQueueLimit reports that the job is older than a day. Such a job stops waiting, and gets no new delegate. A
	// delegate is the etcd's job that does the work.
	pastQueueLimit bool
	// retrying reports that the job's status already shows an error.
	retrying bool
	// refusal is the terminal error that says why the job cannot be served, or nil. The tenant may see its text.
	refusal error
}

func (c *Controllers) observeJob(job client.Object, conditions []metav1.Condition) jobState {
	return jobState{
		pastQueueLimit: c.isPastQueueLimit(job),
		retrying:       status.ReadyReason(conditions) == backupsv1alpha1.ReasonRetrying,
	}
}

// queueEnd returns when a job reaches the queue limit.
func queueEnd(job client.Object) time.Time {
	return job.GetCreationTimestamp().Add(lock.DefaultQueueLimit)
}

func (c *Controllers) isPastQueueLimit(job client.Object) bool {
	return c.Now().After(queueEnd(job))
}

// isOutOfRetries reports whether a job has been retried for long enough. A single error never ends a job, however old
// the job is.
func (s jobState) isOutOfRetries() bool {
	return s.pastQueueLimit && s.retrying
}

// splitRefusal returns a terminal error as refusal: it is a fact about the job. It returns any other error as
// transient, because a retry may succeed.
func splitRefusal(err error) (refusal, transient error) {
	if fault.ClassOf(err) == fault.Terminal {
		return err, nil
	}
	return nil, err
}

// startWithEnd copies completedAt to startedAt if a job ends without having run. So every ended job has both times.
func startWithEnd(fields statemachine.Status, verb statemachine.Verb) {
	ends := verb == statemachine.Succeed || verb == statemachine.Fail
	if ends && *fields.StartedAt == nil {
		*fields.StartedAt = *fields.CompletedAt
	}
}

// logFinalError logs the read error that ends a job. The state machine returns only the errors that it retries.
func logFinalError(ctx context.Context, err error) {
	log.FromContext(ctx).Error(err, "giving up on a job whose state cannot be read")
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
		err = c.Uncached.Get(ctx, key, into)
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
