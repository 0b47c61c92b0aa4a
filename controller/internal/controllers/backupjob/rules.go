package backupjob

import (
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// recheck is when a waiting job is reconciled again, as a fallback for missed events.
	recheck = 30 * time.Second
	// recheckCredentials is the polling interval for Secrets, which are not watched.
	recheckCredentials = 15 * time.Second
	// noTimer is the delay of a decision that sets no timer of its own for the next reconcile.
	noTimer time.Duration = 0
)

// Stage says how far a job has come, and so decides the conditions other than Ready. Each stage implies that the
// earlier stages are complete.
type Stage string

const (
	// StageNone leaves the conditions as they are.
	StageNone Stage = ""
	// StageResolving sets Resolved to False.
	StageResolving Stage = "Resolving"
	// StageResolved sets Resolved to True.
	StageResolved Stage = "Resolved"
	// StageSnapshot sets SnapshotStored to False.
	StageSnapshot Stage = "Snapshot"
	// StageInProgress is like StageSnapshot, but the wait is normal and emits no Warning.
	StageInProgress Stage = "InProgress"
	// StageTransfer is like StageResolved, but the wait emits no Warning. SnapshotStored stays unset, because it would
	// say that an EtcdSnapshot was created.
	StageTransfer Stage = "Transfer"
	// StageStored sets SnapshotStored to True. If the decision has an action, that action writes the Backup.
	StageStored Stage = "Stored"
)

type (
	// Decision is what to do next.
	Decision = statemachine.Decision[*reconcileContext, Stage]
	rule     = statemachine.Rule[Observed, *reconcileContext, Stage]
	action   = statemachine.Action[*reconcileContext]
)

var decide statemachine.Decider[*reconcileContext, Stage]

// Table is the state machine of a BackupJob.
var Table = statemachine.Table[Observed, *reconcileContext, Stage]{
	{Name: "lifecycle", Rules: lifecycleRules},
	{Name: "snapshot", When: Observed.hasSnapshot, Rules: snapshotRules},
	{Name: "transfer", When: Observed.hasTransfer, Rules: transferRules},
	{Name: "resolve", Rules: resolveRules},
	{Name: "create", Rules: createRules},
}

// lifecycleRules ignore, start and end jobs.
var lifecycleRules = []rule{
	statemachine.On("OtherKind", func(s Observed) bool { return !s.Application.Supported }, ignore),
	statemachine.On("Deleting", func(s Observed) bool { return s.Job.Deleting }, ignore),
	statemachine.On("CleanUp", Observed.failedWithUnfinishedSnapshot, cleanUpSnapshot),
	statemachine.On("Release", Observed.failedWithHeldSnapshot, releaseSnapshot),
	statemachine.On("Finished", func(s Observed) bool { return s.Job.Phase.Terminal() }, ignore),
	statemachine.On("OtherDriver", Observed.belongsToOtherDriver, ignore),
	statemachine.On("Window", Observed.isBeforeWindow, awaitWindow),
	statemachine.On("QueueLimit", Observed.queuedTooLong, queueLimitExceeded),
	statemachine.On("Queue", Observed.queued, awaitLockBeforeStart),
	statemachine.On("Start", func(s Observed) bool { return !s.started() }, startJob),
	// Succeeded precedes Deadline: a job with a Ready Backup has succeeded, however late its status is written.
	statemachine.On("Succeeded", Observed.hasReadyBackup, succeeded),
	statemachine.On("Deadline", Observed.missedDeadline, deadlineExceeded),
}

// failedWithUnfinishedSnapshot reports whether a failed job still has to delete its snapshot.
func (s Observed) failedWithUnfinishedSnapshot() bool {
	if s.Job.Phase != backupsv1alpha1.BackupJobFailed {
		return false
	}
	return s.snapshotUnfinished() && s.Snapshot.Owned && !s.Snapshot.Deleting
}

// failedWithHeldSnapshot reports whether a failed job still has to release its snapshot.
func (s Observed) failedWithHeldSnapshot() bool {
	if s.Job.Phase != backupsv1alpha1.BackupJobFailed {
		return false
	}
	return s.Snapshot.Held && s.Snapshot.Owned && !s.Snapshot.Deleting
}

// belongsToOtherDriver reports whether the driver of another strategy has started the job. Such a job is not failed
// for its strategy, because that driver may be down only temporarily.
func (s Observed) belongsToOtherDriver() bool {
	startedElsewhere := s.started() && !s.Job.Claimed
	return startedElsewhere && s.Resolution.State == UnsupportedStrategy && !s.hasSnapshot()
}

// isBeforeWindow reports whether a scheduled run has to wait for its start time within schedule.window.
func (s Observed) isBeforeWindow() bool {
	return !s.started() && s.Now.Before(s.Job.NotBefore)
}

func (s Observed) queuedTooLong() bool {
	return s.queued() && s.hasReached(s.queueEnd())
}

func (s Observed) hasReadyBackup() bool {
	return s.Backup.Exists && s.Backup.Owned && s.Backup.Ready
}

// missedDeadline reports whether the job has run out of time. A snapshot that completed before the deadline still gets
// its Backup afterwards, because the controller may have been down.
func (s Observed) missedDeadline() bool {
	finishedAt := s.Snapshot.FinishedAt
	completedInTime := s.snapshotComplete() && !finishedAt.IsZero() && finishedAt.Before(s.deadline())
	return s.hasReached(s.deadline()) && !completedInTime && s.Transfer.State != TransferStored
}

func ignore(Observed) Decision { return decide.Idle() }

func cleanUpSnapshot(s Observed) Decision {
	deletion := action{Name: "DeleteSnapshot", Do: (*reconcileContext).cancelSnapshot}
	const noReason = ""
	return decide.Do(deletion, noReason, "deleting EtcdSnapshot %q of the failed job", s.Snapshot.Name).Requeue(noTimer)
}

func releaseSnapshot(s Observed) Decision {
	release := action{Name: "ReleaseSnapshot", Do: (*reconcileContext).releaseAfterFailure}
	const noReason = ""
	return decide.Do(release, noReason, "releasing EtcdSnapshot %q of the failed job", s.Snapshot.Name).Requeue(noTimer)
}

func awaitWindow(s Observed) Decision {
	if s.Job.FollowsRestore {
		return decide.Wait(s.Job.NotBefore.Sub(s.Now), backupsv1alpha1.ReasonWaitingForWindow,
			"the runs that follow restores are limited to one in each interval: this one starts at %s", text.Time(s.Job.NotBefore))
	}
	return decide.Wait(s.Job.NotBefore.Sub(s.Now), backupsv1alpha1.ReasonWaitingForWindow,
		"scheduled runs are spread over a window: this one starts at %s", text.Time(s.Job.NotBefore))
}

func queueLimitExceeded(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonQueueLimitExceeded,
		"the backup could not start within %s: %s", s.Limits.Queue, s.Queue.Ahead)
}

func awaitLockBeforeStart(s Observed) Decision {
	untilQueueEnd := s.queueEnd().Sub(s.Now)
	return awaitLock(s, min(recheck, untilQueueEnd))
}

// awaitLock waits for the application's lock. The job keeps its first message, because reporting each new holder would
// cost a write for every waiting job.
func awaitLock(s Observed, requeueAfter time.Duration) Decision {
	d := decide.Wait(requeueAfter, backupsv1alpha1.ReasonWaitingForLock,
		"%s (as of the start of the wait); see Lease %q for the current lock holder", s.Queue.Ahead, s.Queue.Lease)
	d.KeepMessage = true
	return d
}

// startJob saves startedAt, before the job has any other effect.
func startJob(Observed) Decision {
	return Decision{
		Verb:         statemachine.Persist,
		Starts:       true,
		RequeueAfter: time.Second,
		Reason:       backupsv1alpha1.ReasonProgressing,
		Message:      "the backup has started",
	}
}

func succeeded(s Observed) Decision {
	return decide.Succeed(backupsv1alpha1.ReasonSucceeded, "stored as Backup %q", s.Backup.Name).With(StageStored)
}

func deadlineExceeded(s Observed) Decision {
	return s.keepingObject(decide.Fail(backupsv1alpha1.ReasonDeadlineExceeded,
		"not finished within %s of its start; last status: %s", s.Limits.Deadline, s.Job.Blocker))
}
