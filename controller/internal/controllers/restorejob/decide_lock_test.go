package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func lockCases() []decideCase {
	ahead := func(s *state.Observed) {
		s.Lock.Mine, s.Lock.Ahead = false, "RestoreJob \"first\" holds the lock of the application"
	}
	lost := func(s *state.Observed) { s.Lock.Mine = false }
	pending := func(change ...func(*state.Observed)) state.Observed {
		return with(sound(), func(s *state.Observed) {
			lost(s)
			s.Job.CreatedAt = now.Add(-time.Minute)
			for _, c := range change {
				c(s)
			}
		})
	}
	dayLater := func(s *state.Observed) { s.Job.CreatedAt = now.Add(-25 * time.Hour) }
	late := func(s *state.Observed) { s.Now = now.Add(2 * time.Hour) }
	unheld := func(s *state.Observed) { s.Job.Finalizer = false }
	settled := with(ended3(good), func(s *state.Observed) {
		s.Cluster.DeadlineRaised, s.Release = false, &observed.Release{Name: "etcd"}
		s.APIServers = state.APIServers{Listed: true, Reported: true}
	})
	return []decideCase{
		{"Queue", "C33 another job is ahead", pending(ahead), statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"Queue", "C33 even of a restore that has begun and lost the Lease", with(started(), ahead), statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"Queue", "and deletes the cluster", pending(ahead, func(s *state.Observed) { s.Cluster.Deleting = true }), statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"Queue", "and has not recreated it", pending(ahead, func(s *state.Observed) { s.Cluster, s.Request.SpecFrom, s.Request.Replicas = nil, "", 0 }), statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"QueueLimit", "C33 for a day", pending(ahead, dayLater), statemachine.Fail, "", backupsv1alpha1.ReasonQueueLimitExceeded},
		{"AddFinalizer", "C33 the limit is one of waiting only", pending(dayLater, unheld), statemachine.Do, actionAddFinalizer.Name, backupsv1alpha1.ReasonCapturing},
		{"AddFinalizer", "somebody removed the finalizer", with(started(), func(s *state.Observed) { s.Job.Finalizer = false }), statemachine.Do, actionAddFinalizer.Name, ""},
		{"Lock", "next", pending(), statemachine.Do, actionLock.Name, backupsv1alpha1.ReasonWaitingForLock},
		{"Lock", "lost after the start", with(started(), lost), statemachine.Do, actionLock.Name, ""},
		{"Unlock", "ended", with(finished3(okPhase, good), func(s *state.Observed) { s.Lock.Mine = true }), statemachine.Do, actionUnlock.Name, ""},
		{"Unlock", "refused", with(started(), func(s *state.Observed) { s.Job.Phase = badPhase }), statemachine.Do, actionUnlock.Name, ""},
		{"UnlockUntouched", "deleted before anything else was done", with(started(), func(s *state.Observed) { s.Job.Deleting = true }), statemachine.Do, actionUnlock.Name, ""},
		{"LockAgain", "somebody deleted the Lease", with(captured(), lost), statemachine.Do, actionLock.Name, ""},
		{"AwaitLock", "and another job was faster", with(captured(), ahead), statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"ExpiredReversible", "it is not awaited for ever", with(with(captured(), ahead), late), statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonDeadlineExceeded},
		{"AwaitFence", "the API server learns of it", with(captured(), func(s *state.Observed) { s.Gates.Fenced = false }), statemachine.Wait, "", backupsv1alpha1.ReasonFencing},
		{"AwaitFence", "the API server does not", with(captured(), func(s *state.Observed) { s.Gates.Fenced = false; s.Lock.FencedAt = now.Add(-fenceGrace) }), statemachine.Wait, "", backupsv1alpha1.ReasonFenceMissing},
		{"Unfenced", "until the deadline", with(with(captured(), late), func(s *state.Observed) { s.Gates.Fenced = false }), statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonFenceMissing},
		{"FenceAgain", "somebody deleted the Lease", with(gone(), func(s *state.Observed) { s.Lock = state.Lock{} }), statemachine.Do, actionFence.Name, backupsv1alpha1.ReasonFencing},
		{"FenceAgain", "somebody took the label off", with(deleted(), func(s *state.Observed) { s.Lock.Fence, s.Lock.Fenced = false, false }), statemachine.Do, actionFence.Name, ""},
		{"FenceAgain", "the lock alone was lost", with(gone(), lost), statemachine.Do, actionFence.Name, ""},
		{"Recreate", "C33 another job has the lock, but the fence stands", with(gone(), ahead), statemachine.Do, actionRecreate.Name, ""},
		{"RemoveFence", "a cluster is there", settled, statemachine.Do, actionRemoveFence.Name, backupsv1alpha1.ReasonResuming},
		{"RemoveFence", "the release goes", with(settled, func(s *state.Observed) { s.Cluster, s.Release.Deleting = nil, true }), statemachine.Do, actionRemoveFence.Name, ""},
		{"RemoveFence", "the namespace goes", with(settled, func(s *state.Observed) { s.Cluster, s.Namespace.Terminating = nil, true }), statemachine.Do, actionRemoveFence.Name, ""},
		{"RemoveFence", "a restore that deleted nothing lifts its own fence", with(settled, func(s *state.Observed) {
			s.Checkpoint.DeleteIntended, s.Lock.FenceMine, s.Checkpoint.Outcome = false, true, &state.Outcome{Resume: true, Reason: "x", Message: "y"}
		}), statemachine.Do, actionRemoveFence.Name, ""},
		{"Failed", "and leaves that of another", with(settled, func(s *state.Observed) {
			s.Checkpoint.DeleteIntended, s.Checkpoint.Outcome = false, &state.Outcome{Resume: true, Reason: "x", Message: "y"}
		}), statemachine.Fail, "", ""},
		{"Failed", "somebody deletes the cluster: the fence stays", with(settled, func(s *state.Observed) {
			s.Cluster.Deleting, s.Checkpoint.Outcome = true, &state.Outcome{Resume: true, Reason: "x", Message: "y"}
		}), statemachine.Fail, "", ""},
		{"Unlock", "ended, before older records are looked at", with(finished3(okPhase, good), func(s *state.Observed) {
			s.Lock.Mine, s.Checkpoint.Superseded = true, "restore-x"
		}), statemachine.Do, actionUnlock.Name, ""},
		{"Failed", "no cluster is there: the fence stays", with(settled, func(s *state.Observed) { s.Cluster, s.Checkpoint.Outcome = nil, &broken }), statemachine.Fail, "", ""},
		{"Failed", "the cluster has no cluster ID: the fence stays", with(settled, func(s *state.Observed) { s.Cluster.ClusterID, s.Checkpoint.Outcome = "", &broken }), statemachine.Fail, "", ""},
		{"Succeeded", "another restore's fence is not ours to lift", with(settled, lost), statemachine.Succeed, "", ""},
	}
}

func TestAFailureNamesTheFenceThatStays(t *testing.T) {
	stays := with(ended3(broken), func(s *state.Observed) { s.Cluster, s.Release = nil, &observed.Release{Name: "etcd"} })
	require.Contains(t, Decide(stays).Message, "kubectl -n t delete lease etcd-lock")
	require.NotContains(t, Decide(with(stays, func(s *state.Observed) { s.Lock.Fence = false })).Message, "lease")
}
