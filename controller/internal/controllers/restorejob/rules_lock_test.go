package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func lockCases() []decideCase {
	ahead := func(s *state.Observed) {
		s.Lock.Mine, s.Lock.Ahead = false, "RestoreJob \"first\" holds the lock of the application"
	}
	lost := func(s *state.Observed) { s.Lock.Mine = false }
	pending := func(change ...func(*state.Observed)) state.Observed {
		return with(validRequest(), func(s *state.Observed) {
			lost(s)
			s.Job.CreatedAt = now.Add(-time.Minute)
			for _, c := range change {
				c(s)
			}
		})
	}
	dayLater := func(s *state.Observed) { s.Job.CreatedAt = now.Add(-25 * time.Hour) }
	late := func(s *state.Observed) { s.Now = now.Add(2 * time.Hour) }
	noFinalizer := func(s *state.Observed) { s.Job.Finalizer = false }
	settled := with(withOutcome(goodOutcome), func(s *state.Observed) {
		s.Cluster.DeadlineRaised, s.Release = false, &observed.Release{Name: "etcd"}
		s.APIServers = state.APIServers{Listed: true, Reported: true}
	})
	return []decideCase{
		{"Queue", "another job is ahead", pending(ahead), statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"Queue", "a started restore has lost the Lease", with(started(), ahead), statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"Queue", "the job ahead is deleting the cluster", pending(ahead, func(s *state.Observed) {
			s.Cluster.Deleting = true
		}), statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"Queue", "the job ahead has not recreated the cluster", pending(ahead, func(s *state.Observed) {
			s.Cluster, s.Request.SpecFrom, s.Request.Replicas = nil, "", 0
		}), statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"QueueLimit", "queued for a day", pending(ahead, dayLater), statemachine.Fail, "", backupsv1alpha1.ReasonQueueLimitExceeded},
		{
			"AddFinalizer", "the limit applies only while queued", pending(dayLater, noFinalizer), statemachine.Do, actionAddFinalizer,
			backupsv1alpha1.ReasonCapturing,
		},
		{"AddFinalizer", "the finalizer was removed", with(started(), func(s *state.Observed) {
			s.Job.Finalizer = false
		}), statemachine.Do, actionAddFinalizer, ""},
		{"Lock", "first in the queue", pending(), statemachine.Do, actionLock, backupsv1alpha1.ReasonWaitingForLock},
		{"Lock", "lost after the start", with(started(), lost), statemachine.Do, actionLock, ""},
		{"Unlock", "ended", with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
			s.Lock.Mine = true
		}), statemachine.Do, actionUnlock, ""},
		{"Unlock", "refused", with(started(), func(s *state.Observed) { s.Job.Phase = phaseFailed }), statemachine.Do, actionUnlock, ""},
		{"UnlockUntouched", "deleted before any change", with(started(), func(s *state.Observed) {
			s.Job.Deleting = true
		}), statemachine.Do, actionUnlock, ""},
		{"LockAgain", "the Lease was deleted", with(captured(), lost), statemachine.Do, actionLock, ""},
		{"AwaitLock", "another job took the lock", with(captured(), ahead), statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{
			"ExpiredReversible", "the wait for the lock times out", with(with(captured(), ahead), late), statemachine.Persist,
			actionRecordOutcome, backupsv1alpha1.ReasonDeadlineExceeded,
		},
		{"AwaitFence", "the API server has not noticed the fence yet", with(captured(), func(s *state.Observed) {
			s.Gates.Fenced = false
		}), statemachine.Wait, "", backupsv1alpha1.ReasonFencing},
		{"AwaitFence", "the API server ignores the fence", with(captured(), func(s *state.Observed) {
			s.Gates.Fenced = false
			s.Lock.FencedAt = now.Add(-replace.FenceGrace)
		}), statemachine.Wait, "", backupsv1alpha1.ReasonFenceMissing},
		{"Unfenced", "still missing at the deadline", with(with(captured(), late), func(s *state.Observed) {
			s.Gates.Fenced = false
		}), statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonFenceMissing},
		{"FenceAgain", "the Lease was deleted", with(clusterGone(), func(s *state.Observed) {
			s.Lock = state.Lock{}
		}), statemachine.Do, actionFence, backupsv1alpha1.ReasonFencing},
		{"FenceAgain", "the label was removed", with(deleteIntended(), func(s *state.Observed) {
			s.Lock.Fence, s.Lock.Fenced = false, false
		}), statemachine.Do, actionFence, ""},
		{"FenceAgain", "only the lock was lost", with(clusterGone(), lost), statemachine.Do, actionFence, ""},
		{"Recreate", "another job has the lock, but the fence is set", with(clusterGone(), ahead), statemachine.Do, actionRecreate, ""},
		{"RemoveFence", "a cluster exists", settled, statemachine.Do, actionRemoveFence, backupsv1alpha1.ReasonResuming},
		{"RemoveFence", "the release is being deleted", with(settled, func(s *state.Observed) {
			s.Cluster, s.Release.Deleting = nil, true
		}), statemachine.Do, actionRemoveFence, ""},
		{"RemoveFence", "the namespace is terminating", with(settled, func(s *state.Observed) {
			s.Cluster, s.Namespace.Terminating = nil, true
		}), statemachine.Do, actionRemoveFence, ""},
		{"RemoveFence", "a restore that deleted nothing removes its own fence", with(settled, func(s *state.Observed) {
			s.Checkpoint.DeleteIntended, s.Lock.FenceMine, s.Checkpoint.Outcome = false, true,
				&state.Outcome{Resume: true, Reason: "x", Message: "y"}
		}), statemachine.Do, actionRemoveFence, ""},
		{"Failed", "a restore that deleted nothing keeps another's fence", with(settled, func(s *state.Observed) {
			s.Checkpoint.DeleteIntended, s.Checkpoint.Outcome = false, &state.Outcome{Resume: true, Reason: "x", Message: "y"}
		}), statemachine.Fail, "", ""},
		{"Failed", "the cluster is being deleted: the fence stays", with(settled, func(s *state.Observed) {
			s.Cluster.Deleting, s.Checkpoint.Outcome = true, &state.Outcome{Resume: true, Reason: "x", Message: "y"}
		}), statemachine.Fail, "", ""},
		{"Unlock", "before superseded checkpoints are deleted", with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
			s.Lock.Mine, s.Checkpoint.Superseded = true, "restore-x"
		}), statemachine.Do, actionUnlock, ""},
		{"Failed", "no cluster: the fence stays", with(settled, func(s *state.Observed) {
			s.Cluster, s.Checkpoint.Outcome = nil, &failedOutcome
		}), statemachine.Fail, "", ""},
		{"Failed", "the cluster has no cluster ID: the fence stays", with(settled, func(s *state.Observed) {
			s.Cluster.ClusterID, s.Checkpoint.Outcome = "", &failedOutcome
		}), statemachine.Fail, "", ""},
		{"Succeeded", "another restore's fence is not removed", with(settled, lost), statemachine.Succeed, "", ""},
	}
}

func TestFailureMessageNamesTheRemainingFence(t *testing.T) {
	unaffected := with(withOutcome(failedOutcome), func(s *state.Observed) { s.Cluster, s.Release = nil, &observed.Release{Name: "etcd"} })
	require.Contains(t, Decide(unaffected).Message, "kubectl -n t delete lease etcd-lock")
	require.NotContains(t, Decide(with(unaffected, func(s *state.Observed) { s.Lock.Fence = false })).Message, "lease")
}
