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

// onActionError handles a failed action. It discards the action's unsaved changes to the checkpoint, and decides
// whether the restore ends.
func onActionError(_ state.Observed, rc *steps.Context, d steps.Decision, err error) (steps.Decision, bool) {
	rc.Checkpoint = rc.State.Checkpoint
	if rc.Checkpoint != nil {
		// The action that ends the restore changes the checkpoint too, and may fail to save it.
		rc.Checkpoint = rc.CopyCheckpoint()
	}
	return decideOnError(rc.State, d, err)
}

// decideOnError returns the decision that ends the restore after a failed action, or false to retry the action.
func decideOnError(s state.Observed, d steps.Decision, err error) (steps.Decision, bool) {
	reason := fault.ReasonOf(err, backupsv1alpha1.ReasonDeadlineExceeded)
	if shouldRetry(s, d.Detail.Retry, fault.ClassOf(err), reason) {
		return steps.Decision{}, false
	}

	end := decideFailure(s, reason, err)
	end.Rule = d.Rule
	return end, true
}

// shouldRetry reports whether an action is retried after an error of this class and reason.
func shouldRetry(s state.Observed, policy steps.RetryPolicy, class fault.Class, reason string) bool {
	// Actions after the outcome is recorded are retried forever, since giving up could leave the release suspended.
	if state.Decided(s) || state.Terminal(s) {
		return true
	}
	// Once a live restore has begun to write, only the deadline ends it. The cause may still be fixed, and a
	// half-restored state is worse than the old state or the new state.
	if state.Writing(s) {
		return true
	}

	switch class {
	case fault.Conflict:
		return true
	case fault.Terminal:
		return false
	}
	return !retriesExhausted(s, policy) && !waitedTooLongForWorker(s, reason)
}

// retriesExhausted reports whether a transient error is no longer retried.
func retriesExhausted(s state.Observed, policy steps.RetryPolicy) bool {
	if !s.Expired() || policy == steps.RetryForever {
		return false
	}

	// RetryLate protects data, so it applies only once the restore can no longer be aborted.
	irreversible := s.Checkpoint != nil && !state.Reversible(s)
	if policy == steps.RetryLate && irreversible {
		return !s.Now.Before(s.Deadline().Add(lateRetryPeriod))
	}
	return true
}

// waitedTooLongForWorker reports whether a restore with the option unwritten gives up on getting a worker. The clients
// of such a restore are stopped, so it must not wait until its deadline.
func waitedTooLongForWorker(s state.Observed, reason string) bool {
	if reason != backupsv1alpha1.ReasonWorkerUnavailable {
		return false
	}
	if !state.Reversible(s) || !s.Checkpoint.RequireUnmodified {
		return false
	}
	return !s.Now.Before(s.Job.StartedAt.Add(steps.MaxUnwrittenWait))
}

// decideFailure returns the decision that ends a restore with an error. It depends on how far the restore has come.
func decideFailure(s state.Observed, reason string, err error) steps.Decision {
	switch {
	case s.Checkpoint == nil:
		return steps.Decide.Fail(reason, "%s", err)
	case state.Reversible(s):
		return steps.AbortWith(reason, "%s: %s", err, steps.UnchangedNote(s))
	case s.RollingBack(), replace.NeedsSafetyStaging(s):
		return steps.RecordOutcome(replace.RollbackFailedOutcome(s, err.Error()))
	case s.Bootstrapped():
		return steps.RecordOutcome(state.Outcome{Reason: reason, Message: err.Error(), Resume: true})
	}

	// No bootstrapped cluster is left. The release stays suspended, and the checkpoint keeps the cluster's spec.
	return steps.RecordOutcome(state.Outcome{
		Reason:         reason,
		Message:        fmt.Sprintf("%s. %s", err, replace.Remedy(s)),
		KeepCheckpoint: true,
	})
}

const cannotRead = "the state of the restore cannot be read"

// onObserveError reports why a restore makes no progress. It leaves the status of an ended restore unchanged.
func onObserveError(s state.Observed, err error) (_ steps.Decision, updatesStatus bool) {
	ended := state.Terminal(s) || s.Job.Ran
	const noTimer = 0 // The state machine retries after the error.
	wait := steps.Decide.Wait(noTimer, backupsv1alpha1.ReasonRetrying, "%s: %v", cannotRead, err)
	return wait, !ended
}

// deadlineWhileUnreadable returns when a restore expires if its state cannot be read.
func deadlineWhileUnreadable(_ *backupsv1alpha1.RestoreJob, s state.Observed) time.Time {
	if s.Job.StartedAt.IsZero() {
		return s.QueueEnd()
	}
	return s.Deadline()
}

// abandonUnreadable ends a restore whose state cannot be read, if its checkpoint shows that this is safe. Otherwise it
// returns false, and the reconcile is retried. It is not safe once the restore may have deleted or written data, or
// while a change has to be undone.
func abandonUnreadable(
	s state.Observed, rc *steps.Context, unreadable statemachine.Unreadable,
) (steps.Decision, bool) {
	// Only the checkpoint and the lock show what a job has changed, so a job that has begun cannot end without them.
	begun := s.Job.Finalizer || !s.Job.StartedAt.IsZero()
	checkpointAndLockRead := s.Partial
	if begun && !checkpointAndLockRead {
		return steps.Decision{}, false
	}
	if s.Checkpoint == nil {
		return abandonWithoutCheckpoint(s, rc.Job, unreadable)
	}

	if state.Reversible(s) {
		if unreadable.Deleting {
			abort := steps.AbortWith(backupsv1alpha1.ReasonAborted, "the RestoreJob was deleted. No data were changed")
			return abort, true
		}
		abort := steps.AbortWith(backupsv1alpha1.ReasonDeadlineExceeded,
			"the restore did not complete within %s: %s: %v. No data were changed",
			s.Timeout(), cannotRead, unreadable.Err)
		return abort, unreadable.Expired
	}

	// The restore has begun to change data, and no outcome is recorded yet.
	if !state.Decided(s) {
		return steps.Decision{}, false
	}
	// Steps holds the intents, which are saved before each change. If there is no intent and no fence of this job,
	// the rules can end the job from the partial state.
	nothingToUndo := len(rc.Checkpoint.Steps) == 0 && !s.Lock.FenceMine
	if !nothingToUndo {
		return steps.Decision{}, false
	}
	return Decide(s), true
}

// abandonWithoutCheckpoint ends an unreadable job that has no checkpoint. Such a job has changed nothing, unless its
// conditions show that it had a checkpoint and lost it.
func abandonWithoutCheckpoint(
	s state.Observed, job *backupsv1alpha1.RestoreJob, unreadable statemachine.Unreadable,
) (steps.Decision, bool) {
	suspended := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionSuspended)
	mayHoldRelease := suspended != nil && suspended.Status != metav1.ConditionFalse
	beganToDeleteCluster := s.Job.Deleted
	deletionUnfinished := beganToDeleteCluster && !state.Terminal(s)
	if mayHoldRelease || deletionUnfinished {
		return steps.Decision{}, false
	}

	if state.Terminal(s) || unreadable.Deleting {
		return Decide(s), true
	}
	fail := steps.Decide.Fail(backupsv1alpha1.ReasonDeadlineExceeded,
		"the restore could not start in time: %s: %v; nothing was changed", cannotRead, unreadable.Err)
	return fail, unreadable.Expired && !s.Job.Ran
}
