package restorejob

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// lateRetryPeriod is how long after the deadline RetryLate applies.
const lateRetryPeriod = 10 * time.Minute

func onActionError(_ state.Observed, rc *steps.Context, d steps.Decision, err error) (steps.Decision, bool) {
	rc.Checkpoint = rc.Saved
	return decideOnError(rc.State, d, err)
}

// decideOnError returns the decision that ends the restore after a failed action, or false to retry. Actions after the outcome is recorded
// are retried forever, since giving up could leave the release suspended. Once a live restore has begun to write, only the deadline ends
// it: the cause may still be fixed, and a half restored state is worse than the old or the new one.
func decideOnError(s state.Observed, d steps.Decision, err error) (steps.Decision, bool) {
	class, reason := fault.ClassOf(err), fault.ReasonOf(err, backupsv1alpha1.ReasonDeadlineExceeded)
	retried := class != fault.Terminal && !retriesExhausted(s, d.Detail.Retry) && !keepsClientsWaiting(s, reason)
	if retried || class == fault.Conflict || state.Decided(s) || state.Terminal(s) || state.Writing(s) {
		return steps.Decision{}, false
	}
	var end steps.Decision
	switch {
	case s.Checkpoint == nil:
		end = steps.Decide.Fail(reason, "%s", err)
	case state.Reversible(s):
		end = steps.AbortWith(reason, "%s: %s", err, steps.UnchangedNote(s))
	case s.RollingBack():
		end = steps.RecordOutcome(replace.RollbackFailedOutcome(s, err.Error()))
	default:
		o := state.Outcome{Reason: reason, Message: err.Error(), Resume: s.Bootstrapped(), KeepCheckpoint: !s.Bootstrapped()}
		if !o.Resume {
			o.Message = fmt.Sprintf("%s. %s", err, replace.Remedy(s))
		}
		end = steps.RecordOutcome(o)
	}
	end.Rule = d.Rule
	return end, true
}

// keepsClientsWaiting reports whether a restore with the option unwritten gives up on getting a worker.
func keepsClientsWaiting(s state.Observed, reason string) bool {
	return reason == backupsv1alpha1.ReasonWorkerUnavailable && s.Checkpoint != nil && s.Checkpoint.RequireUnmodified &&
		state.Reversible(s) && !s.Now.Before(s.Job.StartedAt.Add(steps.MaxUnwrittenWait))
}

// retriesExhausted reports whether a transient error is no longer retried.
func retriesExhausted(s state.Observed, policy steps.RetryPolicy) bool {
	if !s.Expired() || policy == steps.RetryForever {
		return false
	}
	return policy != steps.RetryLate || state.Reversible(s) || s.Checkpoint == nil || !s.Now.Before(s.Deadline().Add(lateRetryPeriod))
}

const cannotRead = "the state of the restore cannot be read"

// onObserveError reports why a restore makes no progress. The status of one that has ended is left unchanged.
func onObserveError(s state.Observed, err error) (steps.Decision, bool) {
	return steps.Decide.Wait(0, backupsv1alpha1.ReasonRetrying, "%s: %v", cannotRead, err), !state.Terminal(s) && !s.Job.Ran
}

func observeDeadline(_ *backupsv1alpha1.RestoreJob, s state.Observed) time.Time {
	if s.Job.StartedAt.IsZero() {
		return s.QueueEnd()
	}
	return s.Deadline()
}

// abandon ends a restore whose state cannot be read, as far as its checkpoint shows that this is safe.
// After the intent to delete or write, and while anything has to be undone, it keeps retrying.
func abandon(s state.Observed, rc *steps.Context, u statemachine.Unreadable) (steps.Decision, bool) {
	begun := s.Job.Finalizer || !s.Job.StartedAt.IsZero()
	switch {
	case begun && !s.Partial:
		return steps.Decision{}, false
	case s.Checkpoint == nil:
		return abandonWithoutCheckpoint(s, rc.Job, u)
	case state.Reversible(s) && u.Deleting:
		return steps.AbortWith(backupsv1alpha1.ReasonAborted, "the RestoreJob was deleted. No data were changed"), true
	case state.Reversible(s):
		return steps.AbortWith(backupsv1alpha1.ReasonDeadlineExceeded,
			"the restore did not complete within %s: %s: %v. No data were changed",
			s.Timeout(), cannotRead, u.Err), u.Expired
	case state.Decided(s) && len(rc.Checkpoint.Steps) == 0 && !s.Lock.FenceMine:
		return Decide(s), true
	}
	return steps.Decision{}, false
}

// abandonWithoutCheckpoint handles a job that has changed nothing, unless its status shows that its checkpoint was lost.
func abandonWithoutCheckpoint(s state.Observed, job *backupsv1alpha1.RestoreJob, u statemachine.Unreadable) (steps.Decision, bool) {
	suspended := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionSuspended)
	switch {
	case suspended != nil && suspended.Status != metav1.ConditionFalse, s.Job.Deleted && !state.Terminal(s):
		return steps.Decision{}, false
	case state.Terminal(s), u.Deleting:
		return Decide(s), true
	}
	return steps.Decide.Fail(backupsv1alpha1.ReasonDeadlineExceeded, "the restore could not start in time: %s: %v; nothing was changed",
		cannotRead, u.Err), u.Expired && !s.Job.Ran
}
