package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func lockCases() []decideCase {
	anotherJobAhead := func(s *state.Observed) {
		s.Lock.Mine = false
		s.Lock.Ahead = "RestoreJob \"first\" holds the lock of the application"
	}
	lockNotHeld := func(s *state.Observed) { s.Lock.Mine = false }
	pending := func(change ...func(*state.Observed)) state.Observed {
		return with(validRequest(), func(s *state.Observed) {
			lockNotHeld(s)
			s.Job.CreatedAt = now.Add(-time.Minute)
			for _, c := range change {
				c(s)
			}
		})
	}
	queuedForADay := func(s *state.Observed) { s.Job.CreatedAt = now.Add(-25 * time.Hour) }
	pastDeadline := func(s *state.Observed) { s.Now = now.Add(2 * time.Hour) }
	noFinalizer := func(s *state.Observed) { s.Job.Finalizer = false }
	settled := with(withOutcome(goodOutcome), func(s *state.Observed) {
		s.Cluster.DeadlineRaised = false
		s.Release = &observed.Release{Name: "etcd"}
		s.APIServers = state.APIServers{Listed: true, Reported: true}
	})
	return []decideCase{
		{
			name:     "another job is ahead",
			observed: pending(anotherJobAhead),
			rule:     "Queue", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonWaitingForLock,
		},
		{
			name:     "a started restore has lost the Lease",
			observed: with(started(), anotherJobAhead),
			rule:     "Queue", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonWaitingForLock,
		},
		{
			name: "the job ahead is deleting the cluster",
			observed: pending(anotherJobAhead, func(s *state.Observed) {
				s.Cluster.Deleting = true
			}),
			rule: "Queue", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonWaitingForLock,
		},
		{
			name: "the job ahead has not recreated the cluster",
			observed: pending(anotherJobAhead, func(s *state.Observed) {
				s.Cluster = nil
				s.Request.SpecFrom = ""
				s.Request.Replicas = 0
			}),
			rule: "Queue", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonWaitingForLock,
		},
		{
			name:     "queued for a day",
			observed: pending(anotherJobAhead, queuedForADay),
			rule:     "QueueLimit", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonQueueLimitExceeded,
		},
		{
			name:     "the limit applies only while queued",
			observed: pending(queuedForADay, noFinalizer),
			rule:     "AddFinalizer", verb: statemachine.Do, action: actionAddFinalizer,
			reason: backupsv1alpha1.ReasonCapturing,
		},
		{
			name: "the finalizer was removed",
			observed: with(started(), func(s *state.Observed) {
				s.Job.Finalizer = false
			}),
			rule: "AddFinalizer", verb: statemachine.Do, action: actionAddFinalizer,
		},
		{
			name:     "first in the queue",
			observed: pending(),
			rule:     "Lock", verb: statemachine.Do, action: actionLock, reason: backupsv1alpha1.ReasonWaitingForLock,
		},
		{
			name:     "lost after the start",
			observed: with(started(), lockNotHeld),
			rule:     "Lock", verb: statemachine.Do, action: actionLock,
		},
		{
			name: "ended",
			observed: with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
				s.Lock.Mine = true
			}),
			rule: "Unlock", verb: statemachine.Do, action: actionUnlock,
		},
		{
			name:     "refused",
			observed: with(started(), func(s *state.Observed) { s.Job.Phase = phaseFailed }),
			rule:     "Unlock", verb: statemachine.Do, action: actionUnlock,
		},
		{
			name: "deleted before any change",
			observed: with(started(), func(s *state.Observed) {
				s.Job.Deleting = true
			}),
			rule: "UnlockUntouched", verb: statemachine.Do, action: actionUnlock,
		},
		{
			name:     "the Lease was deleted",
			observed: with(captured(), lockNotHeld),
			rule:     "LockAgain", verb: statemachine.Do, action: actionLock,
		},
		{
			name:     "another job took the lock",
			observed: with(captured(), anotherJobAhead),
			rule:     "AwaitLock", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonWaitingForLock,
		},
		{
			name:     "the wait for the lock times out",
			observed: with(with(captured(), anotherJobAhead), pastDeadline),
			rule:     "ExpiredReversible", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonDeadlineExceeded,
		},
		{
			name: "the API server has not noticed the fence yet",
			observed: with(captured(), func(s *state.Observed) {
				s.Gates.Fenced = false
			}),
			rule: "AwaitFence", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonFencing,
		},
		{
			name: "the API server ignores the fence",
			observed: with(captured(), func(s *state.Observed) {
				s.Gates.Fenced = false
				s.Lock.FencedAt = now.Add(-replace.FenceGrace)
			}),
			rule: "AwaitFence", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonFenceMissing,
		},
		{
			name: "still missing at the deadline",
			observed: with(with(captured(), pastDeadline), func(s *state.Observed) {
				s.Gates.Fenced = false
			}),
			rule: "Unfenced", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonFenceMissing,
		},
		{
			name: "the Lease was deleted",
			observed: with(clusterGone(), func(s *state.Observed) {
				s.Lock = state.Lock{}
			}),
			rule: "FenceAgain", verb: statemachine.Do, action: actionFence, reason: backupsv1alpha1.ReasonFencing,
		},
		{
			name: "the label was removed",
			observed: with(deleteIntended(), func(s *state.Observed) {
				s.Lock.Fence = false
				s.Lock.Fenced = false
			}),
			rule: "FenceAgain", verb: statemachine.Do, action: actionFence,
		},
		{
			name:     "only the lock was lost",
			observed: with(clusterGone(), lockNotHeld),
			rule:     "FenceAgain", verb: statemachine.Do, action: actionFence,
		},
		{
			name:     "another job has the lock, but the fence is set",
			observed: with(clusterGone(), anotherJobAhead),
			rule:     "Recreate", verb: statemachine.Do, action: actionRecreate,
		},
		{
			name:     "a cluster exists",
			observed: settled,
			rule:     "RemoveFence", verb: statemachine.Do, action: actionRemoveFence,
			reason: backupsv1alpha1.ReasonResuming,
		},
		{
			name: "the release is being deleted",
			observed: with(settled, func(s *state.Observed) {
				s.Cluster = nil
				s.Release.Deleting = true
			}),
			rule: "RemoveFence", verb: statemachine.Do, action: actionRemoveFence,
		},
		{
			name: "the namespace is terminating",
			observed: with(settled, func(s *state.Observed) {
				s.Cluster = nil
				s.Namespace.Terminating = true
			}),
			rule: "RemoveFence", verb: statemachine.Do, action: actionRemoveFence,
		},
		{
			name: "a restore that deleted nothing removes its own fence",
			observed: with(settled, func(s *state.Observed) {
				delete(s.Checkpoint.Steps, checkpoint.StepDelete)
				s.Lock.FenceMine = true
				s.Checkpoint.Outcome = &state.Outcome{Resume: true, Reason: "x", Message: "y"}
			}),
			rule: "RemoveFence", verb: statemachine.Do, action: actionRemoveFence,
		},
		{
			name: "a restore that deleted nothing keeps another's fence",
			observed: with(settled, func(s *state.Observed) {
				delete(s.Checkpoint.Steps, checkpoint.StepDelete)
				s.Checkpoint.Outcome = &state.Outcome{Resume: true, Reason: "x", Message: "y"}
			}),
			rule: "Failed", verb: statemachine.Fail,
		},
		{
			name: "the cluster is being deleted: the fence stays",
			observed: with(settled, func(s *state.Observed) {
				s.Cluster.Deleting = true
				s.Checkpoint.Outcome = &state.Outcome{Resume: true, Reason: "x", Message: "y"}
			}),
			rule: "Failed", verb: statemachine.Fail,
		},
		{
			name: "before superseded checkpoints are deleted",
			observed: with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
				s.Lock.Mine = true
				s.Superseded = "restore-x"
			}),
			rule: "Unlock", verb: statemachine.Do, action: actionUnlock,
		},
		{
			name: "no cluster: the fence stays",
			observed: with(settled, func(s *state.Observed) {
				s.Cluster = nil
				s.Checkpoint.Outcome = &failedOutcome
			}),
			rule: "Failed", verb: statemachine.Fail,
		},
		{
			name: "the cluster has no cluster ID: the fence stays",
			observed: with(settled, func(s *state.Observed) {
				s.Cluster.ClusterID = ""
				s.Checkpoint.Outcome = &failedOutcome
			}),
			rule: "Failed", verb: statemachine.Fail,
		},
		{
			name:     "another restore's fence is not removed",
			observed: with(settled, lockNotHeld),
			rule:     "Succeeded", verb: statemachine.Succeed, action: actionReportResult,
		},
	}
}

func TestFailureMessageNamesTheRemainingFence(t *testing.T) {
	unaffected := with(withOutcome(failedOutcome), func(s *state.Observed) {
		s.Cluster = nil
		s.Release = &observed.Release{Name: "etcd"}
	})
	require.Contains(t, Decide(unaffected).Message, "kubectl -n t delete lease etcd-lock")
	require.NotContains(t, Decide(with(unaffected, func(s *state.Observed) { s.Lock.Fence = false })).Message, "lease")
}
