package delegation

import (
	"cmp"

	"k8s.io/apimachinery/pkg/util/duration"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

type (
	backupDecision = statemachine.Decision[*backupContext, struct{}]
	backupRule     = statemachine.Rule[backupState, *backupContext, struct{}]
	backupAction   = statemachine.Action[*backupContext]
)

var decideBackup statemachine.Decider[*backupContext, struct{}]

// backupTable is the state machine of an application's BackupJob. The delegate is the BackupJob of the etcd that takes
// the snapshot. The delegate's Backup is the source. The application gets a reference: a Backup that only points at the
// source.
var backupTable = statemachine.Table[backupState, *backupContext, struct{}]{
	{Name: "lifecycle", Rules: []backupRule{
		statemachine.On("UnrelatedBackup", backupState.isUnrelated, ignoreBackup),
		statemachine.On("BackupFinished", backupState.isFinished, ignoreBackup),
		statemachine.On("OtherDriver", backupState.belongsToOtherDriver, ignoreBackup),
		statemachine.On("ReferenceExists", func(s backupState) bool { return s.backupOwned }, backupSucceeded),
		statemachine.On("NameTaken", func(s backupState) bool { return s.backupExists }, backupNameTaken),
		statemachine.On("BackupRefused", func(s backupState) bool { return s.refusal != nil }, refuseBackup),
	}},
	{Name: "delegate", Rules: []backupRule{
		statemachine.On("RateLimited", backupState.isRateLimited, awaitNextInterval),
		statemachine.On("RequestBackup", func(s backupState) bool { return !s.delegate.exists }, requestBackup),
		statemachine.On("BackupPending", backupState.delegateIsPending, awaitBackupStart),
		statemachine.On("BackupRunning", func(s backupState) bool { return !s.delegate.ended }, awaitBackupEnd),
		statemachine.On("BackupFailed", func(s backupState) bool { return !s.delegate.hasBackup }, etcdNotBackedUp),
	}},
	{Name: "reference", Rules: []backupRule{
		statemachine.On("NotInSnapshot", func(s backupState) bool { return !s.sourceFound }, notInSnapshot),
		statemachine.On("NotRestorable", func(s backupState) bool { return !s.sourceRestorable }, notRestorable),
		statemachine.On("CreateReference", func(backupState) bool { return true }, storeReference),
	}},
}

func (s backupState) isUnrelated() bool {
	return !s.responsible
}

// isFinished reports whether the job has ended, or is being deleted.
func (s backupState) isFinished() bool {
	return s.owner == cozystack.Finished
}

func (s backupState) belongsToOtherDriver() bool {
	return s.owner == cozystack.OtherDriver
}

func (s backupState) isRateLimited() bool {
	return s.now.Before(s.notBefore)
}

func (s backupState) delegateIsPending() bool {
	return !s.delegate.started && !s.delegate.ended
}

// endsOnError reports whether an error fails the job. A running job is retried until its delegate is known to have
// ended.
func (s backupState) endsOnError() bool {
	started := s.owner == cozystack.ThisController
	delegateMayRun := started && !s.delegate.ended
	return s.isOutOfRetries() && !delegateMayRun
}

func ignoreBackup(backupState) backupDecision {
	return decideBackup.Idle()
}

func backupSucceeded(s backupState) backupDecision {
	return decideBackup.Succeed(backupsv1alpha1.ReasonSucceeded, "stored as Backup %q", s.name)
}

// failBackup fails the job, after deleting the earlier failed runs of its Plan.
func failBackup(reason, format string, args ...any) backupDecision {
	prune := backupAction{Name: "PruneFailures", Do: (*backupContext).pruneFailures}
	return decideBackup.Fail(reason, format, args...).WithAction(prune)
}

func backupNameTaken(s backupState) backupDecision {
	return failBackup(backupsv1alpha1.ReasonBackupExists,
		"Backup %q already exists, and is never overwritten: create a BackupJob with another name", s.name)
}

func refuseBackup(s backupState) backupDecision {
	return failBackup(fault.ReasonOf(s.refusal, ""), "%s", s.refusal)
}

// untilQueueLimit returns the pending decision unchanged while the job is within the queue limit of one day. After
// that, it fails the job. It applies only while the delegate has not started.
func (s backupState) untilQueueLimit(pending backupDecision) backupDecision {
	if s.pastQueueLimit {
		return backupQueueLimitExceeded(pending.Message)
	}
	return pending
}

func backupQueueLimitExceeded(blocker string) backupDecision {
	return failBackup(backupsv1alpha1.ReasonQueueLimitExceeded, queueLimitFormat, blocker)
}

func awaitNextInterval(s backupState) backupDecision {
	wait := decideBackup.Wait(s.notBefore.Sub(s.now), backupsv1alpha1.ReasonRateLimited,
		"the descendants of %s share one snapshot in %s. The next is at %s",
		s.ancestor, duration.HumanDuration(s.snapshotInterval), text.Time(s.notBefore))
	return s.untilQueueLimit(wait)
}

func requestBackup(s backupState) backupDecision {
	create := backupAction{Name: "CreateDelegate", Do: (*backupContext).createDelegate}
	request := decideBackup.Do(create, s.delegate.reason, "%s", s.delegate.progressMessage())
	return s.untilQueueLimit(request.Requeue(pollInterval))
}

// awaitBackupStart leaves the job Pending. When the controller hands back to Cozystack's built-in driver, it waits for
// all running jobs, and lets no new job start. So a job must not count as running before its delegate has started.
func awaitBackupStart(s backupState) backupDecision {
	wait := decideBackup.Wait(pollInterval, s.delegate.reason, "%s", s.delegate.progressMessage())
	return s.untilQueueLimit(wait)
}

func awaitBackupEnd(s backupState) backupDecision {
	return decideBackup.Wait(pollInterval, s.delegate.reason, "%s", s.delegate.progressMessage()).Starting()
}

func (d backupDelegateState) progressMessage() string {
	return "backing up the etcd: " + cmp.Or(d.message, "starting")
}

func etcdNotBackedUp(s backupState) backupDecision {
	return failBackup(s.delegate.reason, "the etcd was not backed up: %s", s.delegate.message)
}

func notInSnapshot(s backupState) backupDecision {
	return failBackup(backupsv1alpha1.ReasonControlPlaneNotInBackup,
		"the snapshot does not record the control plane of application %q: create another BackupJob", s.application)
}

func notRestorable(s backupState) backupDecision {
	return failBackup(backupsv1alpha1.ReasonBackupNotReady,
		"the snapshot is damaged, or application %q is half restored or has not started yet. "+
			"Complete any unfinished restore, or wait until it is ready, and create another BackupJob",
		s.application)
}

func storeReference(s backupState) backupDecision {
	create := backupAction{Name: "CreateReference", Do: (*backupContext).createReference}
	return backupSucceeded(s).WithAction(create)
}
