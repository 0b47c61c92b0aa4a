package restorejob

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

const cannotRead = "the state of the restore cannot be read"

// unread reports why a restore makes no progress. The status of one that has ended is left as it is.
func unread(s state.Observed, err error) (step.Decision, bool) {
	return step.Wait(0, backupsv1alpha1.ReasonRetrying, "%s: %v", cannotRead, err), !state.Terminal(s) && !s.Job.Ran
}

func unreadDeadline(_ *backupsv1alpha1.RestoreJob, s state.Observed) time.Time {
	if s.Job.StartedAt.IsZero() {
		return s.QueueEnd()
	}
	return s.Deadline()
}

// abandon ends a restore whose state cannot be read, as far as its checkpoint shows that this is safe.
// After the intent to delete or write, and while anything has to be undone, it keeps retrying.
func abandon(s state.Observed, w *world.World, u statemachine.Unreadable) (step.Decision, bool) {
	begun := s.Job.Finalizer || !s.Job.StartedAt.IsZero()
	switch {
	case begun && !s.Partial:
		return step.Decision{}, false
	case s.Checkpoint == nil:
		return abandonUnrecorded(s, w.Job, u)
	case state.Reversible(s) && u.Deleting:
		return step.Undone(backupsv1alpha1.ReasonAborted, "the RestoreJob was deleted. No data were changed"), true
	case state.Reversible(s):
		return step.Undone(backupsv1alpha1.ReasonDeadlineExceeded, "the restore did not complete within %s: %s: %v. No data were changed",
			s.Timeout(), cannotRead, u.Err), u.Expired
	case state.Decided(s) && len(w.Checkpoint.Steps) == 0 && !s.Lock.FenceMine:
		return Decide(s), true
	}
	return step.Decision{}, false
}

// abandonUnrecorded handles a job without a checkpoint. Unless its status shows that a checkpoint was lost, it has changed nothing.
func abandonUnrecorded(s state.Observed, job *backupsv1alpha1.RestoreJob, u statemachine.Unreadable) (step.Decision, bool) {
	suspended := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionSuspended)
	switch {
	case suspended != nil && suspended.Status != metav1.ConditionFalse, s.Job.Deleted && !state.Terminal(s):
		return step.Decision{}, false
	case state.Terminal(s), u.Deleting:
		return Decide(s), true
	}
	return step.Fail(backupsv1alpha1.ReasonDeadlineExceeded, "the restore could not start in time: %s: %v; nothing was touched",
		cannotRead, u.Err), u.Expired && !s.Job.Ran
}
