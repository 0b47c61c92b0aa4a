package delegation

import (
	"cmp"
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

// poll is the interval at which a job looks at the caches for what it waits for.
const poll = 2 * time.Second

// progress is what a job reports.
type progress struct {
	phase           string
	reason, message string
	recheck         time.Duration
}

const (
	pending   = string(backupsv1alpha1.BackupJobPending)
	running   = string(backupsv1alpha1.BackupJobRunning)
	succeeded = string(backupsv1alpha1.BackupJobSucceeded)
	failed    = string(backupsv1alpha1.BackupJobFailed)
)

// record writes the result of one step into a job's status, and returns the error to retry. Only a terminal error is shown.
func (c *Controllers) record(job client.Object, s statemachine.Status, p progress, err error) error {
	switch {
	case fault.ClassOf(err) == fault.Terminal:
		p, err = progress{phase: failed, reason: fault.ReasonOf(err, ""), message: err.Error()}, nil
	case err != nil:
		p = progress{phase: pending, reason: backupsv1alpha1.ReasonRetrying, message: "a request failed: the controller's log has the cause"}
	}
	now := metav1.NewTime(c.Now())
	if p.phase == pending && now.Sub(job.GetCreationTimestamp().Time) > lock.DefaultQueueLimit {
		p = progress{phase: failed, reason: backupsv1alpha1.ReasonQueueLimitExceeded, message: "not finished within a day: " + p.message}
	}
	if p.phase != pending || *s.StartedAt == nil {
		*s.Phase = p.phase
	}
	if *s.Message = status.Truncate(p.message); p.phase != pending {
		*s.StartedAt = cmp.Or(*s.StartedAt, &now)
	}
	switch conditions := (status.Conditions{List: s.Conditions, Generation: job.GetGeneration()}); p.phase {
	case succeeded:
		*s.CompletedAt = &now
		conditions.Done(p.reason, "%s", p.message)
	case failed:
		*s.CompletedAt = &now
		conditions.Failed(p.reason, "%s", p.message)
	default:
		conditions.Progressing(p.reason, "%s", p.message)
	}
	return err
}

func requeue(after time.Duration, err error) (reconcile.Result, error) {
	if err != nil {
		after = 0
	}
	return reconcile.Result{RequeueAfter: after}, err
}

// fetch reads an object, and confirms a cache miss with the API server.
func (c *Controllers) fetch(ctx context.Context, key client.ObjectKey, into client.Object) (found bool, err error) {
	if err = c.Get(ctx, key, into); apierrors.IsNotFound(err) {
		err = c.Reader.Get(ctx, key, into)
	}
	return err == nil, client.IgnoreNotFound(err)
}

// delete deletes an object, unless another one has taken its name.
func (c *Controllers) delete(ctx context.Context, o client.Object) error {
	if err := c.Delete(ctx, o, client.Preconditions{UID: new(o.GetUID())}, actionlog.Quiet); !apierrors.IsConflict(err) {
		return client.IgnoreNotFound(err)
	}
	return nil
}
