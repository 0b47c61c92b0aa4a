package delegation

import (
	"context"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// These are the messages of a job whose delegate was deleted without a result.
const (
	neverStartedMessage  = "the restore was deleted before it started: nothing was changed"
	resultUnknownMessage = "the owner of the etcd deleted the restore, so its result is unknown. " +
		"Check the data, and create another RestoreJob"
)

// noReason and noMessage are for decisions that write no status, or whose message restoreMessage provides.
const (
	noReason  = ""
	noMessage = ""
)

// afterOwnWrite is the delay after a step that only edits the job itself. The watch event usually arrives sooner, and
// a reconcile before that event would repeat the step on a stale job.
const afterOwnWrite = 500 * time.Millisecond

// statusSource says which parts of a job's status come from its delegate.
type statusSource int

const (
	// fromDecision takes nothing from a delegate.
	fromDecision statusSource = iota
	// fromDelegate names the delegate in the Delegated condition, and copies some of its conditions.
	fromDelegate
	// fromDelegateResult is like fromDelegate, and also takes the delegate's final message. A rule cannot build that
	// message. The message may name the application's safety Backup, and only the decision's action creates that
	// Backup.
	fromDelegateResult
)

type (
	restoreDecision = statemachine.Decision[*restoreContext, statusSource]
	restoreRule     = statemachine.Rule[restoreState, *restoreContext, statusSource]
	restoreAction   = statemachine.Action[*restoreContext]
)

var decideRestore statemachine.Decider[*restoreContext, statusSource]

// restoreTable is the state machine for two kinds of RestoreJob. The requester is an application's job. Its delegate is
// the etcd's job, which does the work. For a delegate, only the cleanup rules apply.
var restoreTable = statemachine.Table[restoreState, *restoreContext, statusSource]{
	{Name: "cleanup", When: func(s restoreState) bool { return s.isDelegate }, Rules: cleanupRules},
	{Name: "lifecycle", Rules: []restoreRule{
		statemachine.On("ReleaseRequester", func(s restoreState) bool { return s.ended && s.awaitsResult }, release),
		statemachine.On("RestoreFinished", func(s restoreState) bool { return s.ended }, ignoreRestore),
		statemachine.On("RestoreDeleted", restoreState.isLeaving, ignoreRestore),
		statemachine.On("UnrelatedRestore", func(s restoreState) bool { return !s.isRequester }, ignoreRestore),
		statemachine.On("Claim", func(s restoreState) bool { return !s.claimed }, claimRestore),
	}},
	{Name: "follow", When: func(s restoreState) bool { return s.delegate.exists }, Rules: []restoreRule{
		statemachine.On("AddFinalizer", restoreState.needsFinalizer, holdForResult),
		statemachine.On("FinishRebuild", restoreState.completesRebuild, rebuildSucceeded),
		statemachine.On("RestoreSucceeded", restoreState.delegateSucceeded, restoreSucceeded),
		statemachine.On("RestoreFailed", func(s restoreState) bool { return s.delegate.ended }, restoreFailed),
		statemachine.On("RestoreAbandoned", restoreState.delegateIsAbandoned, restoreAbandoned),
		statemachine.On("RestoreRunning", func(restoreState) bool { return true }, awaitRestoreEnd),
	}},
	{Name: "request", Rules: []restoreRule{
		statemachine.On("DelegateGone", func(s restoreState) bool { return s.hadDelegate }, resultUnknown),
		statemachine.On("DeletedEarly", func(s restoreState) bool { return s.deleted }, neverStarted),
		statemachine.On("Queued", func(s restoreState) bool { return s.queued }, awaitEarlierRestores),
		statemachine.On("RestoreRefused", func(s restoreState) bool { return s.refusal != nil }, refuseRestore),
		statemachine.On("EtcdBusy", func(s restoreState) bool { return s.etcdBusy }, awaitEtcd),
		statemachine.On("CozystackRestores", func(s restoreState) bool { return s.otherRestore != "" }, awaitCozystack),
	}},
	{Name: "rebuild", Rules: rebuildRules},
	{Name: "delegate", Rules: []restoreRule{
		statemachine.On("RequestRestore", func(restoreState) bool { return true }, requestRestore),
	}},
}

// isLeaving reports whether the job is deleted, and does not wait for a result.
func (s restoreState) isLeaving() bool {
	return s.deleted && !s.awaitsResult
}

// inProgress reports whether the job is a claimed requester that still has to get its result.
func (s restoreState) inProgress() bool {
	return s.claimed && !s.ended && !s.isLeaving()
}

// needsFinalizer reports whether the delegate has started, and the job has no finalizer yet. The job gets it no
// earlier: an uninstall does not wait for jobs that have not started, so their finalizers would never be removed.
func (s restoreState) needsFinalizer() bool {
	return s.delegate.started && !s.awaitsResult
}

func (s restoreState) delegateSucceeded() bool {
	return s.delegate.succeeded
}

func (s restoreState) delegateIsAbandoned() bool {
	return s.delegate.abandoned
}

func ignoreRestore(restoreState) restoreDecision {
	return decideRestore.Idle()
}

// doSilently runs an action that the job's status does not show.
func doSilently(name string, do func(*restoreContext, context.Context) error) restoreDecision {
	return decideRestore.Do(restoreAction{Name: name, Do: do}, noReason, noMessage).WithoutStatus().Requeue(noTimer)
}

func release(restoreState) restoreDecision {
	return doSilently("ReleaseRequester", (*restoreContext).releaseRequester)
}

func claimRestore(restoreState) restoreDecision {
	return doSilently("Claim", (*restoreContext).claim).Requeue(afterOwnWrite)
}

func holdForResult(restoreState) restoreDecision {
	return doSilently("AddFinalizer", (*restoreContext).addFinalizer).Requeue(afterOwnWrite)
}

// copyResultAction gives the application the safety Backup and the report. The job ends only once that has succeeded.
var copyResultAction = restoreAction{Name: "CopyResult", Do: (*restoreContext).copyResult}

func restoreSucceeded(s restoreState) restoreDecision {
	return decideRestore.Succeed(s.delegate.reason, noMessage).WithAction(copyResultAction).With(fromDelegateResult)
}

func restoreFailed(s restoreState) restoreDecision {
	return decideRestore.Fail(s.delegate.reason, noMessage).WithAction(copyResultAction).With(fromDelegateResult)
}

func restoreAbandoned(s restoreState) restoreDecision {
	aborted := neverStarted(s)
	if s.delegate.mayHaveWritten {
		aborted = resultUnknown(s)
	}
	return aborted.WithAction(copyResultAction).With(fromDelegate)
}

// awaitRestoreEnd sets no timer, because each event of the delegate reconciles the job.
func awaitRestoreEnd(s restoreState) restoreDecision {
	wait := decideRestore.Wait(noTimer, s.delegate.reason, "%s", s.delegate.progressMessage)
	return wait.Starting().With(fromDelegate)
}

func resultUnknown(restoreState) restoreDecision {
	return decideRestore.Fail(backupsv1alpha1.ReasonAborted, resultUnknownMessage)
}

func neverStarted(restoreState) restoreDecision {
	return decideRestore.Fail(backupsv1alpha1.ReasonAborted, neverStartedMessage)
}

func refuseRestore(s restoreState) restoreDecision {
	return decideRestore.Fail(fault.ReasonOf(s.refusal, ""), "%s", s.refusal)
}

// untilQueueLimit returns the pending decision unchanged while the job is within the queue limit of one day. After
// that, it fails the job. It applies only to a job without a delegate.
func (s restoreState) untilQueueLimit(pending restoreDecision) restoreDecision {
	if s.pastQueueLimit {
		return restoreQueueLimitExceeded(pending.Message)
	}
	return pending
}

func restoreQueueLimitExceeded(blocker string) restoreDecision {
	return decideRestore.Fail(backupsv1alpha1.ReasonQueueLimitExceeded, queueLimitFormat, blocker)
}

func awaitEarlierRestores(s restoreState) restoreDecision {
	wait := decideRestore.Wait(pollInterval, backupsv1alpha1.ReasonWaitingForLock,
		"waiting for earlier RestoreJobs of this namespace")
	return s.untilQueueLimit(wait)
}

func awaitEtcd(s restoreState) restoreDecision {
	wait := decideRestore.Wait(pollInterval, backupsv1alpha1.ReasonWaitingForLock,
		"waiting for another operation on the etcd")
	return s.untilQueueLimit(wait)
}

func awaitCozystack(s restoreState) restoreDecision {
	wait := decideRestore.Wait(pollInterval, backupsv1alpha1.ReasonWaitingForCozystackRestore,
		"%s: waiting until that has ended", s.otherRestore)
	return s.untilQueueLimit(wait)
}

func requestRestore(s restoreState) restoreDecision {
	create := restoreAction{Name: "CreateDelegate", Do: (*restoreContext).createDelegate}
	request := decideRestore.Do(create, backupsv1alpha1.ReasonProgressing, "starting the restore")
	return s.untilQueueLimit(request.Requeue(pollInterval))
}
