package backupjob

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Requeue intervals: a fallback for missed events, and the polling interval for Secrets, which are not watched.
const (
	recheck            = 30 * time.Second
	recheckCredentials = 15 * time.Second
)

// Stage is a decision's effect on the conditions other than Ready. Each stage implies that the earlier ones are complete.
type Stage string

// Stages.
const (
	StageNone       Stage = ""
	StageResolving  Stage = "Resolving"  // Resolved is False
	StageResolved   Stage = "Resolved"   // Resolved is True
	StageSnapshot   Stage = "Snapshot"   // SnapshotStored is False
	StageInProgress Stage = "InProgress" // like StageSnapshot, but the wait is normal and emits no Warning
	StageStored     Stage = "Stored"     // SnapshotStored is True; the action, if any, writes the Backup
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
	{Name: "resolve", Rules: resolveRules},
	{Name: "create", Rules: createRules},
}

// lifecycleRules ignore, start and end jobs. Succeeded precedes Deadline: a job with a Ready Backup has succeeded,
// however late its status is written.
var lifecycleRules = []rule{
	statemachine.On("OtherKind", func(s Observed) bool { return !s.Application.Supported }, ignore),
	statemachine.On("Deleting", func(s Observed) bool { return s.Job.Deleting }, ignore),
	statemachine.On("CleanUp", func(s Observed) bool {
		return s.Job.Phase == backupsv1alpha1.BackupJobFailed && s.unfinished() && s.Snapshot.Owned && !s.Snapshot.Deleting
	}, func(s Observed) Decision {
		return decide.Do(action{Name: "DeleteSnapshot", Do: (*reconcileContext).deleteSnapshot}, "",
			"deleting EtcdSnapshot %q of the failed job", s.Snapshot.Name).Requeue(0)
	}),
	statemachine.On("Finished", func(s Observed) bool { return s.Job.Phase.Terminal() }, ignore),
	statemachine.On("OtherDriver", func(s Observed) bool { return s.startedByOtherDriver() && !s.hasSnapshot() }, ignore),
	statemachine.On("Window", func(s Observed) bool { return !s.started() && s.Now.Before(s.Job.NotBefore) }, func(s Observed) Decision {
		return decide.Wait(s.Job.NotBefore.Sub(s.Now), backupsv1alpha1.ReasonWaitingForWindow,
			"scheduled runs are spread over a window: this one starts at %s", s.Job.NotBefore.UTC().Format(time.RFC3339))
	}),
	statemachine.On("QueueLimit", func(s Observed) bool { return s.queued() && !s.Now.Before(s.queueEnd()) }, queueLimitExceeded),
	statemachine.On("Queue", Observed.queued, func(s Observed) Decision { return awaitLock(s, min(recheck, s.queueEnd().Sub(s.Now))) }),
	statemachine.On("Start", func(s Observed) bool { return !s.started() }, func(Observed) Decision {
		return Decision{
			Verb: statemachine.Persist, Starts: true, RequeueAfter: time.Second,
			Reason: backupsv1alpha1.ReasonProgressing, Message: "the backup has started",
		}
	}),
	statemachine.On("Succeeded", func(s Observed) bool { return s.Backup.Exists && s.Backup.Owned && s.Backup.Ready }, succeeded),
	statemachine.On("Deadline", func(s Observed) bool { return !s.Now.Before(s.deadline()) && !s.completedInTime() }, deadlineExceeded),
}

func ignore(Observed) Decision { return decide.Idle() }

func queueLimitExceeded(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonQueueLimitExceeded, "the backup could not start within %s: %s", s.Limits.Queue, s.Queue.Ahead)
}

// awaitLock keeps its first message. Reporting each new holder would cost a write for every waiting job.
func awaitLock(s Observed, requeueAfter time.Duration) Decision {
	d := decide.Wait(requeueAfter, backupsv1alpha1.ReasonWaitingForLock,
		"%s when the wait began; see Lease %q for the current lock holder", s.Queue.Ahead, s.Queue.Lease)
	d.KeepMessage = true
	return d
}

func succeeded(s Observed) Decision {
	return decide.Succeed(backupsv1alpha1.ReasonSucceeded, "stored as Backup %q", s.Backup.Name).With(StageStored)
}

func deadlineExceeded(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonDeadlineExceeded,
		"not finished within %s of its start; last status: %s", s.Limits.Deadline, s.Job.Blocker)
}

func (p *reconcileContext) deleteSnapshot(ctx context.Context) error {
	err := p.Delete(ctx, p.snapshot, client.Preconditions{UID: &p.snapshot.UID}, client.PropagationPolicy(metav1.DeletePropagationBackground))
	return client.IgnoreNotFound(err)
}
