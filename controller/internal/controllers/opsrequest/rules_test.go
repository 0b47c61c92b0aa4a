package opsrequest

import (
	"fmt"
	"math/rand"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// started returns a started request with one member done, and a follower and the leader left.
func started() Observed {
	return Observed{
		Now: noon.Add(time.Minute), Desired: "spec.version 3.6.16", CanRollBack: true, HasFinalizer: true, Started: noon,
		Timeout: 10 * time.Minute, Lock: lock.Verdict{Held: true}, Replicas: 3,
		Members: []Member{
			{Name: "a", Current: true, Healthy: true, Pod: "1"}, {Name: "b", Healthy: true, Leader: true, Pod: "2"},
			{Name: "c", Healthy: true, Pod: "3"},
		},
	}
}

func pending() Observed {
	s := started()
	s.Started = time.Time{}
	s.HasFinalizer = false
	s.Lock.Held = false
	return s
}

// duringRestart returns a started request that is restarting member c.
func duringRestart(edit func(*Observed, *Member)) Observed {
	s := started()
	c := &s.Members[2]
	c.Restart = &RestartState{At: s.Now.Add(-time.Second), Pod: "3"}
	edit(&s, c)
	return s
}

func with(s Observed, edits ...func(*Observed)) Observed {
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

// scaled makes it a HorizontalScaling whose existing members all vote.
func scaled(target int) func(*Observed) {
	return func(s *Observed) {
		s.TargetReplicas = target
		for i := range s.Members {
			s.Members[i].Current = true
		}
	}
}

func cordoned(s *Observed) { s.Blocked = &Refusal{Reason: "NodeUnavailable", Message: "cordoned"} }
func timedOut(s *Observed) { s.WaitingSince = s.Now.Add(-s.Timeout) }

func carriedBy(c Carrier) func(*Observed)   { return func(s *Observed) { s.Carrier = &c } }
func withRestore(r Restore) func(*Observed) { return func(s *Observed) { s.Restore = &r } }

func podRecreated(_ *Observed, c *Member) {
	c.Pod = "4"
	c.Current = true
}

func markRolledBack(_ *Observed, c *Member) { c.Restart.RolledBack = true }

var examples = []struct {
	name  string
	rule  string
	verb  statemachine.Verb
	state Observed
}{
	{"ended during a restart", "ClearRestart", statemachine.Do, with(duringRestart(podRecreated), func(s *Observed) { s.Ended = true })},
	{"a restarted member cannot start", "YieldLockMidway", statemachine.Do, duringRestart(newPodStuck)},
	{"it still cannot start", "AwaitMember", statemachine.Wait, with(duringRestart(newPodStuck), backupRuns)},
	{"it cannot start, and the request is deleted", "RollBack", statemachine.Do, with(duringRestart(newPodStuck), requestDeleted)},
	{"it has started", "LockAgainMidway", statemachine.Do, with(duringRestart(podRecreated), lockIsFree)},
	{"it has started during a backup", "AwaitLockMidway", statemachine.Wait, with(duringRestart(podRecreated), backupRuns)},
	{"a new member cannot start", "YieldLock", statemachine.Do, stuckScaleUp()},
	{"a new member still cannot start", "AwaitInPlace", statemachine.Wait, with(stuckScaleUp(), lockIsFree)},
	{"a new member never starts", "NotInTime", statemachine.Fail, with(stuckScaleUp(), backupRuns, timedOut)},
	{"a stuck scaling is corrected", "ScalingCorrected", statemachine.Fail, with(stuckScaleUp(), superseded)},
	{"a volume does not grow", "YieldLock", statemachine.Do, slowExpansion()},
	{"ended with control planes scaled to zero", "ScaleUp", statemachine.Do, with(started(), func(s *Observed) {
		s.Ended = true
		s.ScaledDown = true
		s.HasData = true
	})},
	{"ended, and no cluster has the control planes' data", "Unlock", statemachine.Do, with(started(), func(s *Observed) {
		s.Ended = true
		s.ScaledDown = true
	})},
	{"the lock is still held at the end", "Unlock", statemachine.Do, with(started(), func(s *Observed) { s.Ended = true })},
	{"the finalizer is removed last", "RemoveFinalizer", statemachine.Do, with(started(), func(s *Observed) {
		s.Ended = true
		s.Lock.Held = false
	})},
	{"a carried request has not reported the failure", "AwaitCarried", statemachine.Wait, with(started(), func(s *Observed) {
		s.Ended = true
		s.Lock.Held = false
		s.FailureUnreported = true
	})},
	{"cleaned up", "Finished", statemachine.Idle, with(started(), func(s *Observed) {
		s.Ended = true
		s.Lock.Held = false
		s.HasFinalizer = false
	})},

	{"deleted before the start, with the lock", "CancelUnlock", statemachine.Do, with(pending(), func(s *Observed) {
		s.Deleting = true
		s.Lock.Held = true
		s.HasFinalizer = true
	})},
	{"deleted before the start, with the finalizer", "CancelRemoveFinalizer", statemachine.Do, with(pending(), func(s *Observed) {
		s.Deleting = true
		s.HasFinalizer = true
	})},
	{"deleted before the start", "Cancelled", statemachine.Idle, with(pending(), func(s *Observed) { s.Deleting = true })},

	{"carried, and not started", "Join", statemachine.Persist, with(pending(), carriedBy(Carrier{}))},
	{"the carrier has failed", "CarrierFailed", statemachine.Fail, with(started(), carriedBy(Carrier{Failed: true, Reason: "MemberNotBack"}))},
	{"carried, and deleted", "Leave", statemachine.Fail, with(started(), carriedBy(Carrier{}), func(s *Observed) { s.Deleting = true })},
	{"carried", "AwaitCarrier", statemachine.Wait, with(started(), carriedBy(Carrier{}))},

	{"the volumes grow first", "AwaitPredecessor", statemachine.Wait, with(pending(), func(s *Observed) {
		s.Predecessor = "VolumeExpansion"
		s.Refused = &Refusal{Reason: "QuotaTooLarge"}
	})},
	{"an earlier request is approved too late", "Start", statemachine.Persist, with(pending(), func(s *Observed) {
		s.Predecessor = "VolumeExpansion"
		s.HasFinalizer = true
		s.Lock.Held = true
	})},
	{"an earlier request may be approved next", "AwaitApprovals", statemachine.Wait, with(pending(), func(s *Observed) {
		s.EarlierProposal = true
	})},
	{"an earlier request stays unapproved", "AddFinalizer", statemachine.Do, with(pending(), func(s *Observed) {
		s.EarlierProposal = true
		s.WaitingSince = s.Now.Add(-approvalGrace)
	})},
	{"superseded by a later request", "Superseded", statemachine.Succeed, with(pending(), func(s *Observed) { s.SupersededBy = "n" })},
	{"not approved", "Proposed", statemachine.Wait, with(pending(), func(s *Observed) { s.Proposal = &handler.Proposal{Approval: "a"} })},
	{"not approved, and no longer needed", "NothingToDo", statemachine.Succeed, with(pending(), func(s *Observed) {
		s.Proposal = &handler.Proposal{}
		s.Members[1].Current = true
		s.Members[2].Current = true
	})},
	{"refused", "Refused", statemachine.Fail, with(pending(), func(s *Observed) { s.Refused = &Refusal{Reason: "R", Message: "no"} })},
	{"a member is missing", "AwaitMembers", statemachine.Wait, with(pending(), func(s *Observed) { s.Replicas = 4 })},
	{"a member stays missing", "NeverReady", statemachine.Fail, with(pending(), func(s *Observed) {
		s.Replicas = 4
		s.WaitingSince = s.Now.Add(-10 * time.Minute)
	})},
	{"another request waits for the missing member", "Queue", statemachine.Wait, with(pending(), func(s *Observed) {
		s.Replicas = 4
		s.WaitingSince = s.Now.Add(-10 * time.Minute)
		s.Lock.BlockedBy = "EtcdOpsRequest"
	})},
	{"scaling in drops missing members", "AddFinalizer", statemachine.Do, with(pending(), scaled(3), func(s *Observed) {
		s.Replicas = 5
		s.ClusterStep = "scaling from 5 to 3 members"
	})},
	{"scaling out", "AddFinalizer", statemachine.Do, with(pending(), scaled(5), func(s *Observed) {
		s.ClusterStep = "scaling from 3 to 5 members"
	})},
	{"nothing to do", "NothingToDo", statemachine.Succeed, with(pending(), func(s *Observed) {
		s.Members = s.Members[:1]
		s.Replicas = 1
	})},
	{"a member is unhealthy before the start", "AwaitReady", statemachine.Wait, with(pending(), func(s *Observed) {
		s.IfReady = true
		s.Members[0].Healthy = false
	})},
	{"a member crashes before the start, which the change may fix", "AddFinalizer", statemachine.Do, with(pending(), func(s *Observed) {
		s.IfReady = true
		s.Members[2].Healthy = false
		s.Members[2].Crashing = true
	})},
	{"a backup runs", "Queue", statemachine.Wait, with(pending(), func(s *Observed) { s.Lock.BlockedBy = "BackupJob" })},
	{"a restore has deleted the cluster for now", "Queue", statemachine.Wait, with(pending(), func(s *Observed) {
		s.Lock.BlockedBy = "RestoreJob"
		s.ClusterGone = "gone"
		s.Refused = &Refusal{}
		s.Members = nil
		s.Replicas = 0
	})},
	{"an alarm has outlived its cause", "ClearAlarmFirst", statemachine.Do, with(pending(), func(s *Observed) {
		s.ResolvedAlarm = "NOSPACE"
	})},
	{"a node is cordoned", "AwaitUnblocked", statemachine.Wait, with(pending(), cordoned)},
	{"a node stays cordoned", "NeverUnblocked", statemachine.Fail, with(pending(), cordoned, timedOut)},
	{"uninstalling before the start", "DeferStart", statemachine.Wait, with(pending(), func(s *Observed) { s.Uninstalling = "uninstalled" })},
	{"add the finalizer first", "AddFinalizer", statemachine.Do, pending()},
	{"then lock", "Lock", statemachine.Do, with(pending(), func(s *Observed) { s.HasFinalizer = true })},
	{"then start", "Start", statemachine.Persist, with(pending(), func(s *Observed) {
		s.HasFinalizer = true
		s.Lock.Held = true
	})},

	{"a RestoreJob has recreated the cluster", "Restored", statemachine.Succeed,
		with(started(), withRestore(Restore{Ended: true, Succeeded: true}))},
	{"a RestoreJob has failed", "NotRestored", statemachine.Fail, with(started(), withRestore(Restore{Ended: true}))},
	{"a RestoreJob needs the lock", "HandOver", statemachine.Do, with(started(), withRestore(Restore{}))},
	{"deleted while a RestoreJob runs", "Detach", statemachine.Fail, with(started(), withRestore(Restore{}), func(s *Observed) {
		s.Lock.Held = false
		s.Deleting = true
	})},
	{"deleted while control planes are scaled to zero for a RestoreJob", "AwaitRestore", statemachine.Wait,
		with(started(), withRestore(Restore{}), func(s *Observed) {
			s.Lock.Held = false
			s.Deleting = true
			s.ScaledDown = true
		})},
	{"a RestoreJob has deleted the cluster", "AwaitRestore", statemachine.Wait, with(started(), withRestore(Restore{}), func(s *Observed) {
		s.Lock.Held = false
		s.ClusterGone = "gone"
	})},

	{"the cluster is gone", "ClusterGone", statemachine.Fail, with(started(), func(s *Observed) { s.ClusterGone = "gone" })},

	{"the member was rolled back", "RolledBack", statemachine.Fail, duringRestart(func(s *Observed, c *Member) {
		podRecreated(s, c)
		markRolledBack(s, c)
	})},
	{"the member was rolled back, with retries left", "Retry", statemachine.Do, with(duringRestart(func(s *Observed, c *Member) {
		podRecreated(s, c)
		markRolledBack(s, c)
	}), func(s *Observed) { s.Retries = 1 })},
	{"the rollback times out", "RolledBack", statemachine.Fail, duringRestart(func(s *Observed, c *Member) {
		markRolledBack(s, c)
		c.Pod = ""
		c.Restart.At = s.Now.Add(-21 * time.Minute)
	})},
	{"the version was reverted too late", "OverruledMidway", statemachine.Fail, with(duringRestart(podRecreated), func(s *Observed) {
		s.Overruled = "too late"
	})},
	{"its node was cordoned before the eviction", "AwaitMember", statemachine.Wait,
		with(duringRestart(func(*Observed, *Member) {}), cordoned)},
	{"the edit was reverted during the restart", "Reapply", statemachine.Do, duringRestart(func(s *Observed, c *Member) {
		c.Pod = "4"
		c.Restart.Outdated = true
		c.Restart.At = s.Now.Add(-10 * time.Minute)
	})},
	{"the new Pod times out", "RollBack", statemachine.Do, duringRestart(func(s *Observed, c *Member) {
		c.Pod = "4"
		c.Restart.At = s.Now.Add(-10 * time.Minute)
	})},
	{"the new Pod crashes", "RollBack", statemachine.Do, duringRestart(func(_ *Observed, c *Member) {
		c.Pod = "4"
		c.Crashing = true
		c.Healthy = false
	})},
	{"a restart that takes too long", "RollBack", statemachine.Fail, with(duringRestart(func(s *Observed, c *Member) {
		c.Pod = "4"
		c.Restart.At = s.Now.Add(-10 * time.Minute)
	}), func(s *Observed) { s.CanRollBack = false })},
	{"the member is back", "Restarted", statemachine.Do, duringRestart(podRecreated)},
	{"the old Pod is evicted", "Evict", statemachine.Do, duringRestart(func(*Observed, *Member) {})},
	{"the eviction waits for another unhealthy member", "AwaitMember", statemachine.Wait, duringRestart(func(s *Observed, _ *Member) {
		s.Members[0].Healthy = false
	})},
	{"an unhealthy Pod is evicted for a rollback regardless of quorum", "Evict", statemachine.Do, duringRestart(func(s *Observed, c *Member) {
		markRolledBack(s, c)
		c.Healthy = false
		s.Members[0].Healthy = false
	})},
	{"a healthy Pod is not evicted for a rollback while the quorum needs it", "AwaitMember", statemachine.Wait,
		duringRestart(func(s *Observed, c *Member) {
			markRolledBack(s, c)
			s.Members[0].Healthy = false
		})},
	{"the member was elected before its eviction", "StepDown", statemachine.Do, duringRestart(func(s *Observed, c *Member) {
		c.Leader = true
		s.Members[1].Leader = false
	})},
	{"it has no quorum while the next one crashes", "RepairNext", statemachine.Do, duringRestart(func(s *Observed, c *Member) {
		podRecreated(s, c)
		c.Healthy = false
		s.Members[0].Healthy = false
		s.Members[1].Healthy = false
		s.Members[1].Crashing = true
	})},
	{"the new Pod has the previous values", "EvictAgain", statemachine.Do, duringRestart(func(_ *Observed, c *Member) { c.Pod = "4" })},
	{"the new Pod is starting", "AwaitMember", statemachine.Wait, duringRestart(func(_ *Observed, c *Member) {
		c.Pod = "4"
		c.Healthy = false
	})},
	{"deleted during a restart", "AwaitMember", statemachine.Wait, with(duringRestart(func(_ *Observed, c *Member) {
		c.Pod = "4"
		c.Healthy = false
	}), func(s *Observed) { s.Deleting = true })},

	{"within a second of the start", "PauseAfterStart", statemachine.Wait, with(started(), func(s *Observed) {
		s.Now = noon.Add(time.Second / 2)
	})},
	{"deleted between two members", "Stopped", statemachine.Fail, with(started(), func(s *Observed) { s.Deleting = true })},
	{"deleted, and a password is half changed", "InPlace", statemachine.Do, with(started(), func(s *Observed) {
		s.Deleting = true
		s.IfInterrupted = "two passwords"
		s.InPlace = true
		s.Online = true
	})},
	{"deleted, and the password change cannot be finished", "Stopped", statemachine.Fail, with(started(), func(s *Observed) {
		s.Deleting = true
		s.IfInterrupted = "two passwords"
		s.Members[2].WaitingFor = "no quorum"
	})},
	{"all members are current", "Successful", statemachine.Succeed, with(started(), func(s *Observed) {
		s.Members[1].Current = true
		s.Members[2].Current = true
	})},
	{"all are current and one is unhealthy", "AwaitQuorum", statemachine.Wait, with(started(), func(s *Observed) {
		s.Members[1].Current = true
		s.Members[2].Current = true
		s.Members[0].Healthy = false
	})},
	{"uninstalling between two members", "DeferRest", statemachine.Wait, with(started(), func(s *Observed) {
		s.Uninstalling = "uninstalled"
	})},
	{"uninstalling while a password is half changed", "InPlace", statemachine.Do, with(started(), func(s *Observed) {
		s.Uninstalling = "uninstalled"
		s.IfInterrupted = "two passwords"
		s.InPlace = true
		s.Online = true
	})},
	{"uninstalling during a restart", "Restarted", statemachine.Do, duringRestart(func(s *Observed, c *Member) {
		podRecreated(s, c)
		s.Uninstalling = "uninstalled"
	})},
	{"a member was OOM-killed", "Aborted", statemachine.Fail, with(started(), func(s *Observed) {
		s.Aborted = &Refusal{Reason: "OutOfMemory"}
	})},
	{"the carrier has left work undone", "AddFinalizerLate", statemachine.Do, with(started(), func(s *Observed) { s.HasFinalizer = false })},
	{"another change is approved", "Carry", statemachine.Persist, with(started(), func(s *Observed) {
		s.Joining = []opsv1alpha1.CarriedRequest{{Name: "quota"}}
	})},
	{"the Lease was deleted", "LockAgain", statemachine.Do, with(started(), func(s *Observed) { s.Lock.Held = false })},
	{"another job holds the Lease", "AwaitLock", statemachine.Wait, with(started(), func(s *Observed) {
		s.Lock = lock.Verdict{BlockedBy: "RestoreJob"}
	})},
	{"another member stays unhealthy", "OthersNotHealthy", statemachine.Fail, with(started(), func(s *Observed) {
		s.Members[0].Healthy = false
		s.WaitingSince = s.Now.Add(-10 * time.Minute)
	})},
	{"another member is unhealthy", "AwaitQuorum", statemachine.Wait, with(started(), func(s *Observed) {
		s.Members[0].Healthy = false
		s.WaitingSince = s.Now.Add(-time.Minute)
	})},
	{"a node is cordoned midway", "Blocked", statemachine.Wait, with(started(), cordoned)},
	{"a node stays cordoned midway", "BlockedTooLong", statemachine.Fail, with(started(), cordoned, timedOut)},
	{"the database is still full", "StillFull", statemachine.Fail, with(started(), scaled(0), func(s *Observed) {
		s.StillFull = &Refusal{Reason: "DatabaseFull"}
	})},
	{"the replacement waits for another member", "Removed", statemachine.Succeed, with(started(), scaled(0), func(s *Observed) {
		s.Replaces = true
		s.Replicas = 4
		s.Members[2].Healthy = false
		s.Members[2].Broken = true
	})},
	{"uninstalling while control planes are scaled down", "ClusterStep", statemachine.Do, with(started(), func(s *Observed) {
		s.Uninstalling = "uninstalled"
		s.ScaledDown = true
		s.ClusterStep = "copying"
	})},
	{"a defragmentation", "InPlace", statemachine.Do, with(started(), func(s *Observed) { s.InPlace = true })},
	{"space was freed, and the alarm is still active", "ClearAlarm", statemachine.Do, with(started(), func(s *Observed) {
		s.InPlace = true
		s.ResolvedAlarm = "NOSPACE"
		s.Members[1].Current = true
		s.Members[2].Current = true
	})},
	{"the next scaling step is due", "ClusterStep", statemachine.Do, with(started(), scaled(5), func(s *Observed) {
		s.ClusterStep = "scaling from 3 to 5 members"
	})},
	{"the number of members is not changed without the lock", "AwaitLock", statemachine.Wait, with(started(), scaled(5), func(s *Observed) {
		s.ClusterStep = "scaling"
		s.Lock = lock.Verdict{BlockedBy: "RestoreJob"}
	})},
	{"new members do not exist yet", "AwaitInPlace", statemachine.Wait, with(started(), scaled(5))},
	{"new members never appear", "NotInTime", statemachine.Fail, with(started(), scaled(5), func(s *Observed) {
		s.WaitingSince = s.Now.Add(-10 * time.Minute)
	})},
	{"another client has set spec.replicas", "Overruled", statemachine.Fail, with(started(), scaled(5), func(s *Observed) {
		s.ClusterStep = "scaling"
		s.Overruled = "it is 3 again"
	})},
	{"a surplus member still exists", "AwaitInPlace", statemachine.Wait, with(started(), scaled(1), func(s *Observed) {
		s.Members[1].Current = false
		s.Members[1].WaitingFor = "it is being removed"
	})},
	{"the leader is the last", "MoveLeader", statemachine.Do, with(started(), func(s *Observed) { s.Members[2].Current = true })},
	{"a follower", "BeginRestart", statemachine.Do, started()},
	{"a cluster-wide request restarts no member", "AwaitInPlace", statemachine.Wait, with(started(), func(s *Observed) {
		s.ClusterWide = true
	})},
	{"a volume grows", "AwaitInPlace", statemachine.Wait, with(started(), func(s *Observed) {
		s.InPlace = true
		s.Online = true
		s.Members[2].WaitingFor = "it grows"
	})},
	{"a volume does not grow", "NotInTime", statemachine.Fail, with(started(), func(s *Observed) {
		s.InPlace = true
		s.Online = true
		s.Members[2].WaitingFor = "it grows"
		s.WaitingSince = s.Now.Add(-10 * time.Minute)
	})},
	{"a larger volume needs no healthy members", "InPlace", statemachine.Do, with(started(), func(s *Observed) {
		s.InPlace = true
		s.Online = true
		s.Members[0].Healthy = false
		s.Members[1].Healthy = false
	})},
	{"two members without downtime", "AwaitQuorum", statemachine.Wait, with(started(), func(s *Observed) {
		s.Members = s.Members[:2]
		s.Replicas = 2
	})},
	{"one member with downtime", "BeginRestart", statemachine.Do, with(started(), func(s *Observed) {
		s.Members = s.Members[1:2]
		s.Replicas = 1
		s.DowntimeAllowed = true
	})},
}

func TestDecide(t *testing.T) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			d := Table.Decide(e.state)
			require.Equal(t, e.rule, d.Rule, "%s: %s", d.Reason, d.Message)
			require.Equal(t, e.verb, d.Verb)
			require.True(t, d.Verb == statemachine.Idle || d.Message != "")
		})
	}
}

func TestDecideEffects(t *testing.T) {
	stalled := effects{stalled: true}
	want := map[string]effects{
		"AwaitMembers": stalled, "AwaitReady": stalled, "AwaitUnblocked": stalled,
		"AwaitInPlace": stalled, "AwaitQuorum": stalled, "Blocked": stalled, "AwaitApprovals": stalled,
		"Carry": {carries: true, eventType: "Normal"}, "Proposed": {proposal: &opsv1alpha1.Proposal{}},
		"Retry": {retries: true}, "InPlace": {changesInPlace: true}, "BeginRestart": {eventType: "Normal"}, "RollBack": {eventType: "Warning"},
	}
	for _, e := range examples {
		if e.verb != statemachine.Fail {
			expected := want[e.rule]
			if e.rule == "BeginRestart" {
				expected.restarts = e.state.next().Name
			}
			require.Equal(t, expected, Table.Decide(e.state).Detail, e.name)
		}
	}
}

// In any state, no Pod that the quorum needs is evicted, and no second restart begins while one is in progress.
func TestDecideKeepsTheQuorum(t *testing.T) {
	seed := int64(1)
	rng := rand.New(rand.NewSource(seed))
	coin := func() bool { return rng.Intn(2) == 0 }
	for i := range 200_000 {
		n := 1 + rng.Intn(7)
		s := Observed{
			Now: noon.Add(time.Duration(rng.Intn(1500)) * time.Second), HasFinalizer: true, Started: noon, Timeout: 10 * time.Minute,
			Lock: lock.Verdict{Held: true}, Replicas: n, CanRollBack: coin(), InPlace: rng.Intn(4) == 0,
		}
		restarting := rng.Intn(2 * n)
		for j := range n {
			m := Member{
				Name: fmt.Sprint(j), Current: coin(), Healthy: rng.Intn(4) > 0, Leader: j == 0, Pod: fmt.Sprint("new", j),
				Terminating: rng.Intn(8) == 0, Crashing: rng.Intn(8) == 0,
			}
			m.Healthy = m.Healthy && !m.Crashing
			if j == restarting {
				m.Restart = &RestartState{
					At: noon.Add(time.Duration(rng.Intn(600)) * time.Second), Pod: fmt.Sprint([]string{"new", "old"}[rng.Intn(2)],
						j), RolledBack: rng.Intn(4) == 0,
				}
			}
			s.Members = append(s.Members, m)
		}
		d := Table.Decide(s)
		require.NotEmpty(t, d.Rule, "state %d: %+v", i, s)
		if d.Rule != "BeginRestart" && d.Rule != "Evict" && d.Rule != "InPlace" {
			continue
		}
		target := s.restarting()
		if d.Rule != "Evict" {
			require.Nil(t, target, "state %d: a second member", i)
			target = s.next()
		}
		healthy := 0
		for _, m := range s.Members {
			if m.Healthy && m.Name != target.Name {
				healthy++
			}
		}
		rolledBack := target.Restart != nil && target.Restart.RolledBack
		needsRepair := target.Crashing || rolledBack
		repairs := !target.Healthy && d.Rule != "InPlace" && needsRepair
		require.True(t, healthy >= quorum.Of(n) || repairs, "state %d: %s of %+v", i, d.Rule, s)
	}
}

func TestStatesPageListsAllRules(t *testing.T) {
	page := tabletest.Page(t, Table)
	for _, e := range examples {
		if d := Table.Decide(e.state); d.Verb == statemachine.Fail && e.rule != "Refused" {
			require.Contains(t, page, d.Reason)
		}
	}
}

// A crashing member gets the new values first, whatever state the others are in, because it is already down.
func TestDecideRestartsCrashingMembersFirst(t *testing.T) {
	s := started()
	for i := range s.Members {
		s.Members[i].Current = false
		s.Members[i].Healthy = false
		s.Members[i].Crashing = i > 0
	}
	require.Equal(t, "b", s.next().Name)
	require.Equal(t, "BeginRestart", Table.Decide(s).Rule)
}
