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
		Now:          noon.Add(time.Minute),
		Started:      noon,
		Timeout:      10 * time.Minute,
		Desired:      "spec.version 3.6.16",
		CanRollBack:  true,
		HasFinalizer: true,
		Lock:         lock.Verdict{Held: true},
		Replicas:     3,
		Members: []Member{
			{Name: "a", Current: true, Healthy: true, Pod: "1"},
			{Name: "b", Healthy: true, Leader: true, Pod: "2"},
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

// scalingTo makes it a HorizontalScaling whose existing members all vote.
func scalingTo(target int) func(*Observed) {
	return func(s *Observed) {
		s.TargetReplicas = target
		allMembersCurrent(s)
	}
}

func allMembersCurrent(s *Observed) {
	for i := range s.Members {
		s.Members[i].Current = true
	}
}

func cordoned(s *Observed) { s.Blocked = &Refusal{Reason: "NodeUnavailable", Message: "cordoned"} }
func timedOut(s *Observed) { s.WaitingSince = s.Now.Add(-s.Timeout) }

func carriedBy(c Carrier) func(*Observed)   { return func(s *Observed) { s.Carrier = &c } }
func withRestore(r Restore) func(*Observed) { return func(s *Observed) { s.Restore = &r } }

func notEvictedYet(*Observed, *Member) {}

func podRecreated(_ *Observed, c *Member) {
	c.Pod = "4"
	c.Current = true
}

func markRolledBack(_ *Observed, c *Member) { c.Restart.RolledBack = true }

var examples = []struct {
	name     string
	observed Observed
	rule     string
	verb     statemachine.Verb
}{
	{
		name:     "ended during a restart",
		observed: with(duringRestart(podRecreated), func(s *Observed) { s.Ended = true }),
		rule:     "ClearRestart",
		verb:     statemachine.Do,
	},
	{
		name:     "a restarted member cannot start",
		observed: duringRestart(newPodStuck),
		rule:     "YieldLockMidway",
		verb:     statemachine.Do,
	},
	{
		name:     "it still cannot start",
		observed: with(duringRestart(newPodStuck), backupRuns),
		rule:     "AwaitMember",
		verb:     statemachine.Wait,
	},
	{
		name:     "it cannot start, and the request is deleted",
		observed: with(duringRestart(newPodStuck), requestDeleted),
		rule:     "RollBack",
		verb:     statemachine.Do,
	},
	{
		name:     "it has started",
		observed: with(duringRestart(podRecreated), lockIsFree),
		rule:     "LockAgainMidway",
		verb:     statemachine.Do,
	},
	{
		name:     "it has started during a backup",
		observed: with(duringRestart(podRecreated), backupRuns),
		rule:     "AwaitLockMidway",
		verb:     statemachine.Wait,
	},
	{
		name:     "a new member cannot start",
		observed: stuckScaleUp(),
		rule:     "YieldLock",
		verb:     statemachine.Do,
	},
	{
		name:     "a new member still cannot start",
		observed: with(stuckScaleUp(), lockIsFree),
		rule:     "AwaitInPlace",
		verb:     statemachine.Wait,
	},
	{
		name:     "a new member never starts",
		observed: with(stuckScaleUp(), backupRuns, timedOut),
		rule:     "NotInTime",
		verb:     statemachine.Fail,
	},
	{
		name:     "a stuck scaling is corrected",
		observed: with(stuckScaleUp(), superseded),
		rule:     "ScalingCorrected",
		verb:     statemachine.Fail,
	},
	{
		name:     "a volume does not grow",
		observed: slowExpansion(),
		rule:     "YieldLock",
		verb:     statemachine.Do,
	},
	{
		name: "ended with control planes scaled to zero",
		observed: with(started(), func(s *Observed) {
			s.Ended = true
			s.ScaledDown = true
			s.HasData = true
		}),
		rule: "ScaleUp",
		verb: statemachine.Do,
	},
	{
		name: "ended, and no cluster has the control planes' data",
		observed: with(started(), func(s *Observed) {
			s.Ended = true
			s.ScaledDown = true
		}),
		rule: "Unlock",
		verb: statemachine.Do,
	},
	{
		name:     "the lock is still held at the end",
		observed: with(started(), func(s *Observed) { s.Ended = true }),
		rule:     "Unlock",
		verb:     statemachine.Do,
	},
	{
		name: "the finalizer is removed last",
		observed: with(started(), func(s *Observed) {
			s.Ended = true
			s.Lock.Held = false
		}),
		rule: "RemoveFinalizer",
		verb: statemachine.Do,
	},
	{
		name: "a carried request has not reported the failure",
		observed: with(started(), func(s *Observed) {
			s.Ended = true
			s.Lock.Held = false
			s.FailureUnreported = true
		}),
		rule: "AwaitCarried",
		verb: statemachine.Wait,
	},
	{
		name: "cleaned up",
		observed: with(started(), func(s *Observed) {
			s.Ended = true
			s.Lock.Held = false
			s.HasFinalizer = false
		}),
		rule: "Finished",
		verb: statemachine.Idle,
	},

	{
		name: "deleted before the start, with the lock",
		observed: with(pending(), func(s *Observed) {
			s.Deleting = true
			s.Lock.Held = true
			s.HasFinalizer = true
		}),
		rule: "CancelUnlock",
		verb: statemachine.Do,
	},
	{
		name: "deleted before the start, with the finalizer",
		observed: with(pending(), func(s *Observed) {
			s.Deleting = true
			s.HasFinalizer = true
		}),
		rule: "CancelRemoveFinalizer",
		verb: statemachine.Do,
	},
	{
		name:     "deleted before the start",
		observed: with(pending(), func(s *Observed) { s.Deleting = true }),
		rule:     "Cancelled",
		verb:     statemachine.Idle,
	},

	{
		name:     "carried, and not started",
		observed: with(pending(), carriedBy(Carrier{})),
		rule:     "Join",
		verb:     statemachine.Persist,
	},
	{
		name:     "the carrier has failed",
		observed: with(started(), carriedBy(Carrier{Failed: true, Reason: "MemberNotBack"})),
		rule:     "CarrierFailed",
		verb:     statemachine.Fail,
	},
	{
		name:     "carried, and deleted",
		observed: with(started(), carriedBy(Carrier{}), func(s *Observed) { s.Deleting = true }),
		rule:     "Leave",
		verb:     statemachine.Fail,
	},
	{
		name:     "carried",
		observed: with(started(), carriedBy(Carrier{})),
		rule:     "AwaitCarrier",
		verb:     statemachine.Wait,
	},

	{
		name: "the volumes grow first",
		observed: with(pending(), func(s *Observed) {
			s.Predecessor = "VolumeExpansion"
			s.Refused = &Refusal{Reason: "QuotaTooLarge"}
		}),
		rule: "AwaitPredecessor",
		verb: statemachine.Wait,
	},
	{
		name: "an earlier request is approved too late",
		observed: with(pending(), func(s *Observed) {
			s.Predecessor = "VolumeExpansion"
			s.HasFinalizer = true
			s.Lock.Held = true
		}),
		rule: "Start",
		verb: statemachine.Persist,
	},
	{
		name: "an earlier request may be approved next",
		observed: with(pending(), func(s *Observed) {
			s.EarlierProposal = true
		}),
		rule: "AwaitApprovals",
		verb: statemachine.Wait,
	},
	{
		name: "an earlier request stays unapproved",
		observed: with(pending(), func(s *Observed) {
			s.EarlierProposal = true
			s.WaitingSince = s.Now.Add(-approvalGrace)
		}),
		rule: "AddFinalizer",
		verb: statemachine.Do,
	},
	{
		name:     "superseded by a later request",
		observed: with(pending(), func(s *Observed) { s.SupersededBy = "n" }),
		rule:     "Superseded",
		verb:     statemachine.Succeed,
	},
	{
		name:     "not approved",
		observed: with(pending(), func(s *Observed) { s.Proposal = &handler.Proposal{Approval: "a"} }),
		rule:     "Proposed",
		verb:     statemachine.Wait,
	},
	{
		name: "not approved, and no longer needed",
		observed: with(pending(), func(s *Observed) {
			s.Proposal = &handler.Proposal{}
			s.Members[1].Current = true
			s.Members[2].Current = true
		}),
		rule: "NothingToDo",
		verb: statemachine.Succeed,
	},
	{
		name:     "refused",
		observed: with(pending(), func(s *Observed) { s.Refused = &Refusal{Reason: "R", Message: "no"} }),
		rule:     "Refused",
		verb:     statemachine.Fail,
	},
	{
		name:     "a member is missing",
		observed: with(pending(), func(s *Observed) { s.Replicas = 4 }),
		rule:     "AwaitMembers",
		verb:     statemachine.Wait,
	},
	{
		name: "a member stays missing",
		observed: with(pending(), func(s *Observed) {
			s.Replicas = 4
			s.WaitingSince = s.Now.Add(-10 * time.Minute)
		}),
		rule: "NeverReady",
		verb: statemachine.Fail,
	},
	{
		name: "another request waits for the missing member",
		observed: with(pending(), func(s *Observed) {
			s.Replicas = 4
			s.WaitingSince = s.Now.Add(-10 * time.Minute)
			s.Lock.BlockedBy = "EtcdOpsRequest"
		}),
		rule: "Queue",
		verb: statemachine.Wait,
	},
	{
		name: "scaling in drops missing members",
		observed: with(pending(), scalingTo(3), func(s *Observed) {
			s.Replicas = 5
			s.ClusterStep = "scaling from 5 to 3 members"
		}),
		rule: "AddFinalizer",
		verb: statemachine.Do,
	},
	{
		name: "scaling out",
		observed: with(pending(), scalingTo(5), func(s *Observed) {
			s.ClusterStep = "scaling from 3 to 5 members"
		}),
		rule: "AddFinalizer",
		verb: statemachine.Do,
	},
	{
		name: "nothing to do",
		observed: with(pending(), func(s *Observed) {
			s.Members = s.Members[:1]
			s.Replicas = 1
		}),
		rule: "NothingToDo",
		verb: statemachine.Succeed,
	},
	{
		name: "a member is unhealthy before the start",
		observed: with(pending(), func(s *Observed) {
			s.IfReady = true
			s.Members[0].Healthy = false
		}),
		rule: "AwaitReady",
		verb: statemachine.Wait,
	},
	{
		name: "a member crashes before the start, which the change may fix",
		observed: with(pending(), func(s *Observed) {
			s.IfReady = true
			s.Members[2].Healthy = false
			s.Members[2].Crashing = true
		}),
		rule: "AddFinalizer",
		verb: statemachine.Do,
	},
	{
		name:     "a backup runs",
		observed: with(pending(), func(s *Observed) { s.Lock.BlockedBy = "BackupJob" }),
		rule:     "Queue",
		verb:     statemachine.Wait,
	},
	{
		name: "a restore has deleted the cluster for now",
		observed: with(pending(), func(s *Observed) {
			s.Lock.BlockedBy = "RestoreJob"
			s.ClusterGone = "gone"
			s.Refused = &Refusal{}
			s.Members = nil
			s.Replicas = 0
		}),
		rule: "Queue",
		verb: statemachine.Wait,
	},
	{
		name: "an alarm has outlived its cause",
		observed: with(pending(), func(s *Observed) {
			s.ResolvedAlarm = "NOSPACE"
		}),
		rule: "ClearAlarmFirst",
		verb: statemachine.Do,
	},
	{
		name:     "a node is cordoned",
		observed: with(pending(), cordoned),
		rule:     "AwaitUnblocked",
		verb:     statemachine.Wait,
	},
	{
		name:     "a node stays cordoned",
		observed: with(pending(), cordoned, timedOut),
		rule:     "NeverUnblocked",
		verb:     statemachine.Fail,
	},
	{
		name:     "uninstalling before the start",
		observed: with(pending(), func(s *Observed) { s.Uninstalling = "uninstalled" }),
		rule:     "DeferStart",
		verb:     statemachine.Wait,
	},
	{
		name:     "add the finalizer first",
		observed: pending(),
		rule:     "AddFinalizer",
		verb:     statemachine.Do,
	},
	{
		name:     "then lock",
		observed: with(pending(), func(s *Observed) { s.HasFinalizer = true }),
		rule:     "Lock",
		verb:     statemachine.Do,
	},
	{
		name: "then start",
		observed: with(pending(), func(s *Observed) {
			s.HasFinalizer = true
			s.Lock.Held = true
		}),
		rule: "Start",
		verb: statemachine.Persist,
	},

	{
		name:     "a RestoreJob has recreated the cluster",
		observed: with(started(), withRestore(Restore{Ended: true, Succeeded: true})),
		rule:     "Restored",
		verb:     statemachine.Succeed,
	},
	{
		name:     "a RestoreJob has failed",
		observed: with(started(), withRestore(Restore{Ended: true})),
		rule:     "NotRestored",
		verb:     statemachine.Fail,
	},
	{
		name:     "a RestoreJob needs the lock",
		observed: with(started(), withRestore(Restore{})),
		rule:     "HandOver",
		verb:     statemachine.Do,
	},
	{
		name: "deleted while a RestoreJob runs",
		observed: with(started(), withRestore(Restore{}), func(s *Observed) {
			s.Lock.Held = false
			s.Deleting = true
		}),
		rule: "Detach",
		verb: statemachine.Fail,
	},
	{
		name: "deleted while control planes are scaled to zero for a RestoreJob",
		observed: with(started(), withRestore(Restore{}), func(s *Observed) {
			s.Lock.Held = false
			s.Deleting = true
			s.ScaledDown = true
		}),
		rule: "AwaitRestore",
		verb: statemachine.Wait,
	},
	{
		name: "a RestoreJob has deleted the cluster",
		observed: with(started(), withRestore(Restore{}), func(s *Observed) {
			s.Lock.Held = false
			s.ClusterGone = "gone"
		}),
		rule: "AwaitRestore",
		verb: statemachine.Wait,
	},

	{
		name:     "the cluster is gone",
		observed: with(started(), func(s *Observed) { s.ClusterGone = "gone" }),
		rule:     "ClusterGone",
		verb:     statemachine.Fail,
	},

	{
		name: "the member was rolled back",
		observed: duringRestart(func(s *Observed, c *Member) {
			podRecreated(s, c)
			markRolledBack(s, c)
		}),
		rule: "RolledBack",
		verb: statemachine.Fail,
	},
	{
		name: "the member was rolled back, with retries left",
		observed: with(duringRestart(func(s *Observed, c *Member) {
			podRecreated(s, c)
			markRolledBack(s, c)
		}), func(s *Observed) { s.Retries = 1 }),
		rule: "Retry",
		verb: statemachine.Do,
	},
	{
		name: "the rollback times out",
		observed: duringRestart(func(s *Observed, c *Member) {
			markRolledBack(s, c)
			c.Pod = ""
			c.Restart.At = s.Now.Add(-21 * time.Minute)
		}),
		rule: "RolledBack",
		verb: statemachine.Fail,
	},
	{
		name: "the version was reverted too late",
		observed: with(duringRestart(podRecreated), func(s *Observed) {
			s.Overruled = "too late"
		}),
		rule: "OverruledMidway",
		verb: statemachine.Fail,
	},
	{
		name:     "its eviction is blocked while it holds the lock",
		observed: with(duringRestart(notEvictedYet), cordoned),
		rule:     "YieldLockMidway",
		verb:     statemachine.Do,
	},
	{
		name:     "its node was cordoned before the eviction",
		observed: with(duringRestart(notEvictedYet), cordoned, lockIsFree),
		rule:     "AwaitMember",
		verb:     statemachine.Wait,
	},
	{
		name: "the edit was reverted during the restart",
		observed: duringRestart(func(s *Observed, c *Member) {
			c.Pod = "4"
			c.Restart.Outdated = true
			c.Restart.At = s.Now.Add(-10 * time.Minute)
		}),
		rule: "Reapply",
		verb: statemachine.Do,
	},
	{
		name: "the new Pod times out",
		observed: duringRestart(func(s *Observed, c *Member) {
			c.Pod = "4"
			c.Restart.At = s.Now.Add(-10 * time.Minute)
		}),
		rule: "RollBack",
		verb: statemachine.Do,
	},
	{
		name: "the new Pod crashes",
		observed: duringRestart(func(_ *Observed, c *Member) {
			c.Pod = "4"
			c.Crashing = true
			c.Healthy = false
		}),
		rule: "RollBack",
		verb: statemachine.Do,
	},
	{
		name: "a restart that takes too long",
		observed: with(duringRestart(func(s *Observed, c *Member) {
			c.Pod = "4"
			c.Restart.At = s.Now.Add(-10 * time.Minute)
		}), func(s *Observed) { s.CanRollBack = false }),
		rule: "RollBack",
		verb: statemachine.Fail,
	},
	{
		name:     "the member is back",
		observed: duringRestart(podRecreated),
		rule:     "Restarted",
		verb:     statemachine.Do,
	},
	{
		name:     "the old Pod is evicted",
		observed: duringRestart(notEvictedYet),
		rule:     "Evict",
		verb:     statemachine.Do,
	},
	{
		name: "the eviction waits for another unhealthy member",
		observed: duringRestart(func(s *Observed, _ *Member) {
			s.Members[0].Healthy = false
		}),
		rule: "AwaitMember",
		verb: statemachine.Wait,
	},
	{
		name: "an unhealthy Pod is evicted for a rollback regardless of quorum",
		observed: duringRestart(func(s *Observed, c *Member) {
			markRolledBack(s, c)
			c.Healthy = false
			s.Members[0].Healthy = false
		}),
		rule: "Evict",
		verb: statemachine.Do,
	},
	{
		name: "a healthy Pod is not evicted for a rollback while the quorum needs it",
		observed: duringRestart(func(s *Observed, c *Member) {
			markRolledBack(s, c)
			s.Members[0].Healthy = false
		}),
		rule: "AwaitMember",
		verb: statemachine.Wait,
	},
	{
		name: "the member was elected before its eviction",
		observed: duringRestart(func(s *Observed, c *Member) {
			c.Leader = true
			s.Members[1].Leader = false
		}),
		rule: "StepDown",
		verb: statemachine.Do,
	},
	{
		name: "it has no quorum while the next one crashes",
		observed: duringRestart(func(s *Observed, c *Member) {
			podRecreated(s, c)
			c.Healthy = false
			s.Members[0].Healthy = false
			s.Members[1].Healthy = false
			s.Members[1].Crashing = true
		}),
		rule: "RepairNext",
		verb: statemachine.Do,
	},
	{
		name:     "the new Pod has the previous values",
		observed: duringRestart(func(_ *Observed, c *Member) { c.Pod = "4" }),
		rule:     "EvictAgain",
		verb:     statemachine.Do,
	},
	{
		name: "the new Pod is starting",
		observed: duringRestart(func(_ *Observed, c *Member) {
			c.Pod = "4"
			c.Healthy = false
		}),
		rule: "AwaitMember",
		verb: statemachine.Wait,
	},
	{
		name: "deleted during a restart",
		observed: with(duringRestart(func(_ *Observed, c *Member) {
			c.Pod = "4"
			c.Healthy = false
		}), func(s *Observed) { s.Deleting = true }),
		rule: "AwaitMember",
		verb: statemachine.Wait,
	},

	{
		name: "within a second of the start",
		observed: with(started(), func(s *Observed) {
			s.Now = noon.Add(time.Second / 2)
		}),
		rule: "PauseAfterStart",
		verb: statemachine.Wait,
	},
	{
		name:     "deleted between two members",
		observed: with(started(), func(s *Observed) { s.Deleting = true }),
		rule:     "Stopped",
		verb:     statemachine.Fail,
	},
	{
		name: "deleted, and a password is half changed",
		observed: with(started(), func(s *Observed) {
			s.Deleting = true
			s.IfInterrupted = "two passwords"
			s.InPlace = true
			s.Online = true
		}),
		rule: "InPlace",
		verb: statemachine.Do,
	},
	{
		name: "deleted, and the password change cannot be finished",
		observed: with(started(), func(s *Observed) {
			s.Deleting = true
			s.IfInterrupted = "two passwords"
			s.Members[2].WaitingFor = "no quorum"
		}),
		rule: "Stopped",
		verb: statemachine.Fail,
	},
	{
		name: "all members are current",
		observed: with(started(), func(s *Observed) {
			s.Members[1].Current = true
			s.Members[2].Current = true
		}),
		rule: "Successful",
		verb: statemachine.Succeed,
	},
	{
		name: "all are current and one is unhealthy",
		observed: with(started(), func(s *Observed) {
			s.Members[1].Current = true
			s.Members[2].Current = true
			s.Members[0].Healthy = false
		}),
		rule: "AwaitQuorum",
		verb: statemachine.Wait,
	},
	{
		name: "uninstalling between two members",
		observed: with(started(), func(s *Observed) {
			s.Uninstalling = "uninstalled"
		}),
		rule: "DeferRest",
		verb: statemachine.Wait,
	},
	{
		name: "uninstalling while a password is half changed",
		observed: with(started(), func(s *Observed) {
			s.Uninstalling = "uninstalled"
			s.IfInterrupted = "two passwords"
			s.InPlace = true
			s.Online = true
		}),
		rule: "InPlace",
		verb: statemachine.Do,
	},
	{
		name: "uninstalling during a restart",
		observed: duringRestart(func(s *Observed, c *Member) {
			podRecreated(s, c)
			s.Uninstalling = "uninstalled"
		}),
		rule: "Restarted",
		verb: statemachine.Do,
	},
	{
		name: "a member was OOM-killed",
		observed: with(started(), func(s *Observed) {
			s.Aborted = &Refusal{Reason: "OutOfMemory"}
		}),
		rule: "Aborted",
		verb: statemachine.Fail,
	},
	{
		name:     "the carrier has left work undone",
		observed: with(started(), func(s *Observed) { s.HasFinalizer = false }),
		rule:     "AddFinalizerLate",
		verb:     statemachine.Do,
	},
	{
		name: "another change is approved",
		observed: with(started(), func(s *Observed) {
			s.Joining = []opsv1alpha1.CarriedRequest{{Name: "quota"}}
		}),
		rule: "Carry",
		verb: statemachine.Persist,
	},
	{
		name:     "the Lease was deleted",
		observed: with(started(), func(s *Observed) { s.Lock.Held = false }),
		rule:     "LockAgain",
		verb:     statemachine.Do,
	},
	{
		name: "another job holds the Lease",
		observed: with(started(), func(s *Observed) {
			s.Lock = lock.Verdict{BlockedBy: "RestoreJob"}
		}),
		rule: "AwaitLock",
		verb: statemachine.Wait,
	},
	{
		name: "another member stays unhealthy",
		observed: with(started(), func(s *Observed) {
			s.Members[0].Healthy = false
			s.WaitingSince = s.Now.Add(-10 * time.Minute)
		}),
		rule: "OthersNotHealthy",
		verb: statemachine.Fail,
	},
	{
		name: "another member is unhealthy",
		observed: with(started(), func(s *Observed) {
			s.Members[0].Healthy = false
			s.WaitingSince = s.Now.Add(-time.Minute)
		}),
		rule: "AwaitQuorum",
		verb: statemachine.Wait,
	},
	{
		name:     "it is blocked while it holds the lock",
		observed: with(started(), cordoned),
		rule:     "YieldLock",
		verb:     statemachine.Do,
	},
	{
		name:     "a node is cordoned midway",
		observed: with(started(), cordoned, lockIsFree),
		rule:     "Blocked",
		verb:     statemachine.Wait,
	},
	{
		name:     "a node stays cordoned midway",
		observed: with(started(), cordoned, timedOut, lockIsFree),
		rule:     "BlockedTooLong",
		verb:     statemachine.Fail,
	},
	{
		name: "the database is still full",
		observed: with(started(), allMembersCurrent, func(s *Observed) {
			s.StillFull = &Refusal{Reason: "DatabaseFull"}
		}),
		rule: "StillFull",
		verb: statemachine.Fail,
	},
	{
		name: "the replacement waits for another member",
		observed: with(started(), allMembersCurrent, func(s *Observed) {
			s.Replaces = true
			s.Replicas = 4
			s.Members[2].Healthy = false
			s.Members[2].Broken = true
		}),
		rule: "Removed",
		verb: statemachine.Succeed,
	},
	{
		name: "uninstalling while control planes are scaled down",
		observed: with(started(), func(s *Observed) {
			s.Uninstalling = "uninstalled"
			s.ScaledDown = true
			s.ClusterStep = "copying"
		}),
		rule: "ClusterStep",
		verb: statemachine.Do,
	},
	{
		name:     "a defragmentation",
		observed: with(started(), func(s *Observed) { s.InPlace = true }),
		rule:     "InPlace",
		verb:     statemachine.Do,
	},
	{
		name: "space was freed, and the alarm is still active",
		observed: with(started(), func(s *Observed) {
			s.InPlace = true
			s.ResolvedAlarm = "NOSPACE"
			s.Members[1].Current = true
			s.Members[2].Current = true
		}),
		rule: "ClearAlarm",
		verb: statemachine.Do,
	},
	{
		name: "the next scaling step is due",
		observed: with(started(), scalingTo(5), func(s *Observed) {
			s.ClusterStep = "scaling from 3 to 5 members"
		}),
		rule: "ClusterStep",
		verb: statemachine.Do,
	},
	{
		name: "the number of members is not changed without the lock",
		observed: with(started(), scalingTo(5), func(s *Observed) {
			s.ClusterStep = "scaling"
			s.Lock = lock.Verdict{BlockedBy: "RestoreJob"}
		}),
		rule: "AwaitLock",
		verb: statemachine.Wait,
	},
	{
		name:     "new members do not exist yet",
		observed: with(started(), scalingTo(5)),
		rule:     "AwaitInPlace",
		verb:     statemachine.Wait,
	},
	{
		name: "new members never appear",
		observed: with(started(), scalingTo(5), func(s *Observed) {
			s.WaitingSince = s.Now.Add(-10 * time.Minute)
		}),
		rule: "NotInTime",
		verb: statemachine.Fail,
	},
	{
		name: "another client has set spec.replicas",
		observed: with(started(), scalingTo(5), func(s *Observed) {
			s.ClusterStep = "scaling"
			s.Overruled = "it is 3 again"
		}),
		rule: "Overruled",
		verb: statemachine.Fail,
	},
	{
		name: "a surplus member still exists",
		observed: with(started(), scalingTo(1), func(s *Observed) {
			s.Members[1].Current = false
			s.Members[1].WaitingFor = "it is being removed"
		}),
		rule: "AwaitInPlace",
		verb: statemachine.Wait,
	},
	{
		name:     "the leader is the last",
		observed: with(started(), func(s *Observed) { s.Members[2].Current = true }),
		rule:     "MoveLeader",
		verb:     statemachine.Do,
	},
	{
		name:     "a follower",
		observed: started(),
		rule:     "BeginRestart",
		verb:     statemachine.Do,
	},
	{
		name: "a cluster-wide request restarts no member",
		observed: with(started(), func(s *Observed) {
			s.ClusterWide = true
		}),
		rule: "AwaitInPlace",
		verb: statemachine.Wait,
	},
	{
		name: "a volume grows",
		observed: with(started(), func(s *Observed) {
			s.InPlace = true
			s.Online = true
			s.Members[2].WaitingFor = "it grows"
		}),
		rule: "AwaitInPlace",
		verb: statemachine.Wait,
	},
	{
		name: "a volume does not grow",
		observed: with(started(), func(s *Observed) {
			s.InPlace = true
			s.Online = true
			s.Members[2].WaitingFor = "it grows"
			s.WaitingSince = s.Now.Add(-10 * time.Minute)
		}),
		rule: "NotInTime",
		verb: statemachine.Fail,
	},
	{
		name: "a larger volume needs no healthy members",
		observed: with(started(), func(s *Observed) {
			s.InPlace = true
			s.Online = true
			s.Members[0].Healthy = false
			s.Members[1].Healthy = false
		}),
		rule: "InPlace",
		verb: statemachine.Do,
	},
	{
		name: "two members without downtime",
		observed: with(started(), func(s *Observed) {
			s.Members = s.Members[:2]
			s.Replicas = 2
		}),
		rule: "AwaitQuorum",
		verb: statemachine.Wait,
	},
	{
		name: "one member with downtime",
		observed: with(started(), func(s *Observed) {
			s.Members = s.Members[1:2]
			s.Replicas = 1
			s.DowntimeAllowed = true
		}),
		rule: "BeginRestart",
		verb: statemachine.Do,
	},
}

func TestDecide(t *testing.T) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			d := Table.Decide(e.observed)
			require.Equal(t, e.rule, d.Rule, "%s: %s", d.Reason, d.Message)
			require.Equal(t, e.verb, d.Verb)
			if d.Verb != statemachine.Idle {
				require.NotEmpty(t, d.Message)
			}
		})
	}
}

func TestDecideEffects(t *testing.T) {
	stalled := effects{stalled: true}
	want := map[string]effects{
		"AwaitMembers":   stalled,
		"AwaitReady":     stalled,
		"AwaitUnblocked": stalled,
		"AwaitInPlace":   stalled,
		"AwaitQuorum":    stalled,
		"Blocked":        stalled,
		"AwaitApprovals": stalled,
		"Carry":          {carries: true, eventType: "Normal"},
		"Proposed":       {proposal: &opsv1alpha1.Proposal{}},
		"Retry":          {retries: true},
		"InPlace":        {changesInPlace: true},
		"BeginRestart":   {eventType: "Normal"},
		"RollBack":       {eventType: "Warning"},
	}
	for _, e := range examples {
		if e.verb != statemachine.Fail {
			expected := want[e.rule]
			if e.rule == "BeginRestart" {
				expected.restarts = e.observed.next().Name
			}
			require.Equal(t, expected, Table.Decide(e.observed).Detail, e.name)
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
		if d := Table.Decide(e.observed); d.Verb == statemachine.Fail && e.rule != "Refused" {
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
