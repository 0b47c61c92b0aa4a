package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/finish"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/prepare"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/seen"
)

func lockCases() []decideCase {
	ahead := func(s *state.Seen) {
		s.Lock.Mine, s.Lock.Ahead = false, "RestoreJob \"first\" holds the lock of the application"
	}
	lost := func(s *state.Seen) { s.Lock.Mine = false }
	pending := func(change ...func(*state.Seen)) state.Seen {
		return with(sound(), func(s *state.Seen) {
			lost(s)
			s.Job.CreatedAt = now.Add(-time.Minute)
			for _, c := range change {
				c(s)
			}
		})
	}
	dayLater := func(s *state.Seen) { s.Job.CreatedAt = now.Add(-25 * time.Hour) }
	late := func(s *state.Seen) { s.Now = now.Add(2 * time.Hour) }
	unheld := func(s *state.Seen) { s.Job.Finalizer = false }
	settled := with(ended3(good), func(s *state.Seen) {
		s.Cluster.DeadlineRaised, s.Release = false, &seen.Release{Name: "etcd"}
		s.Consumers = state.ConsumersFacts{Listed: true, Told: true}
	})
	return []decideCase{
		{"Queue", "C33 another job is ahead", pending(ahead), engine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"Queue", "C33 even of a restore that has begun and lost the Lease", with(started(), ahead), engine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"Queue", "and deletes the cluster", pending(ahead, func(s *state.Seen) { s.Cluster.Deleting = true }), engine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"Queue", "and has not recreated it", pending(ahead, func(s *state.Seen) { s.Cluster, s.Request.SpecFrom, s.Request.Replicas = nil, "", 0 }), engine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"QueueLimit", "C33 for a day", pending(ahead, dayLater), engine.Fail, "", backupsv1alpha1.ReasonQueueLimitExceeded},
		{"HoldJob", "C33 the limit is one of waiting only", pending(dayLater, unheld), engine.Do, prepare.ActionHoldJob.Name, backupsv1alpha1.ReasonCapturing},
		{"HoldJob", "somebody removed the finalizer", with(started(), func(s *state.Seen) { s.Job.Finalizer = false }), engine.Do, prepare.ActionHoldJob.Name, ""},
		{"Lock", "next", pending(), engine.Do, step.ActionLock.Name, backupsv1alpha1.ReasonWaitingForLock},
		{"Lock", "lost after the start", with(started(), lost), engine.Do, step.ActionLock.Name, ""},
		{"Unlock", "ended", with(finished3(okPhase, good), func(s *state.Seen) { s.Lock.Mine = true }), engine.Do, step.ActionUnlock.Name, ""},
		{"Unlock", "refused", with(started(), func(s *state.Seen) { s.Job.Phase = badPhase }), engine.Do, step.ActionUnlock.Name, ""},
		{"UnlockUntouched", "deleted before anything else was done", with(started(), func(s *state.Seen) { s.Job.Deleting = true }), engine.Do, step.ActionUnlock.Name, ""},
		{"LockAgain", "somebody deleted the Lease", with(captured(), lost), engine.Do, step.ActionLock.Name, ""},
		{"AwaitLock", "and another job was faster", with(captured(), ahead), engine.Wait, "", backupsv1alpha1.ReasonWaitingForLock},
		{"ExpiredReversible", "it is not awaited for ever", with(with(captured(), ahead), late), engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonDeadlineExceeded},
		{"AwaitFence", "the API server learns of it", with(captured(), func(s *state.Seen) { s.Gates.Fenced = false }), engine.Wait, "", backupsv1alpha1.ReasonFencing},
		{"AwaitFence", "the API server does not", with(captured(), func(s *state.Seen) { s.Gates.Fenced = false; s.Lock.FencedAt = now.Add(-state.FenceGrace) }), engine.Wait, "", backupsv1alpha1.ReasonFenceMissing},
		{"Unfenced", "until the deadline", with(with(captured(), late), func(s *state.Seen) { s.Gates.Fenced = false }), engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonFenceMissing},
		{"FenceAgain", "somebody deleted the Lease", with(gone(), func(s *state.Seen) { s.Lock = state.LockFacts{} }), engine.Do, step.ActionFence.Name, backupsv1alpha1.ReasonFencing},
		{"FenceAgain", "somebody took the label off", with(deleted(), func(s *state.Seen) { s.Lock.Fence, s.Lock.Fenced = false, false }), engine.Do, step.ActionFence.Name, ""},
		{"FenceAgain", "the lock alone was lost", with(gone(), lost), engine.Do, step.ActionFence.Name, ""},
		{"Recreate", "C33 another job has the lock, but the fence stands", with(gone(), ahead), engine.Do, replace.ActionRecreate.Name, ""},
		{"LiftFence", "a cluster is there", settled, engine.Do, finish.ActionLiftFence.Name, backupsv1alpha1.ReasonResuming},
		{"LiftFence", "the release goes", with(settled, func(s *state.Seen) { s.Cluster, s.Release.Deleting = nil, true }), engine.Do, finish.ActionLiftFence.Name, ""},
		{"LiftFence", "the namespace goes", with(settled, func(s *state.Seen) { s.Cluster, s.Namespace.Terminating = nil, true }), engine.Do, finish.ActionLiftFence.Name, ""},
		{"LiftFence", "a restore that deleted nothing lifts its own fence", with(settled, func(s *state.Seen) {
			s.Record.DeleteIntended, s.Lock.FenceMine, s.Record.Outcome = false, true, &state.OutcomeFacts{Resume: true, Reason: "x", Message: "y"}
		}), engine.Do, finish.ActionLiftFence.Name, ""},
		{"Failed", "and leaves that of another", with(settled, func(s *state.Seen) {
			s.Record.DeleteIntended, s.Record.Outcome = false, &state.OutcomeFacts{Resume: true, Reason: "x", Message: "y"}
		}), engine.Fail, "", ""},
		{"Failed", "somebody deletes the cluster: the fence stays", with(settled, func(s *state.Seen) {
			s.Cluster.Deleting, s.Record.Outcome = true, &state.OutcomeFacts{Resume: true, Reason: "x", Message: "y"}
		}), engine.Fail, "", ""},
		{"Unlock", "ended, before older records are looked at", with(finished3(okPhase, good), func(s *state.Seen) {
			s.Lock.Mine, s.Record.Superseded = true, "restore-x"
		}), engine.Do, step.ActionUnlock.Name, ""},
		{"Failed", "no cluster is there: the fence stays", with(settled, func(s *state.Seen) { s.Cluster, s.Record.Outcome = nil, &broken }), engine.Fail, "", ""},
		{"Failed", "the cluster has no cluster ID: the fence stays", with(settled, func(s *state.Seen) { s.Cluster.ClusterID, s.Record.Outcome = "", &broken }), engine.Fail, "", ""},
		{"Succeeded", "another restore's fence is not ours to lift", with(settled, lost), engine.Succeed, "", ""},
	}
}

func TestAFailureNamesTheFenceThatStays(t *testing.T) {
	stays := with(ended3(broken), func(s *state.Seen) { s.Cluster, s.Release = nil, &seen.Release{Name: "etcd"} })
	require.Contains(t, Decide(stays).Message, "kubectl -n t delete lease etcd-lock")
	require.NotContains(t, Decide(with(stays, func(s *state.Seen) { s.Lock.Fence = false })).Message, "lease")
}
