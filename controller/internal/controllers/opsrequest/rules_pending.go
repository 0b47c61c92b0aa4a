package opsrequest

import (
	"time"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// pendingRules decide whether and when a request starts. None of them changes a member.
var pendingRules = []Rule{
	on("Superseded", func(s Observed) bool { return s.SupersededBy != "" }, skipSuperseded),
	on("Proposed", Observed.needsApproval, propose),
	on("AwaitPredecessor", Observed.followsPredecessor, awaitPredecessor),
	on("AwaitApprovals", Observed.inApprovalGrace, awaitApprovals),
	on("Refused", Observed.finallyRefused, denyRefused),
	on("Queue", Observed.queued, awaitLock),
	on("ClearAlarmFirst", Observed.canClearAlarmFirst, clearAlarm),
	on("NeverReady", Observed.unreadyTooLong, denyNeverReady),
	on("AwaitMembers", Observed.membersMissing, awaitMissingMembers),
	on("NothingToDo", Observed.allCurrent, succeedAllCurrent),
	on("AwaitReady", Observed.tooUnhealthyToStart, awaitHealthyMembers),
	on("NeverUnblocked", Observed.blockedTooLong, denyNeverUnblocked),
	on("AwaitUnblocked", func(s Observed) bool { return s.Blocked != nil }, awaitUnblocked),
	on("DeferStart", func(s Observed) bool { return s.Uninstalling != "" }, awaitNextController),
	on("AddFinalizer", func(s Observed) bool { return !s.HasFinalizer }, addFinalizer),
	on("Lock", func(s Observed) bool { return !s.Lock.Held }, acquireLock),
	on("Start", always, startRequest),
}

func skipSuperseded(s Observed) Decision {
	d := succeed(opsv1alpha1.ReasonSuperseded, "superseded by EtcdOpsRequest %q", s.SupersededBy)
	return inPhase(opsv1alpha1.Skipped, d)
}

// needsApproval reports whether the request lacks its approval. A request without work left can end unapproved.
func (s Observed) needsApproval() bool {
	return s.Proposal != nil && !s.allCurrent()
}

// followsPredecessor reports whether the request has work left that must wait for a request that comes earlier in the
// rollout order. A request that already holds the lock does not wait, because the earlier request needs that lock.
func (s Observed) followsPredecessor() bool {
	if s.Lock.Held || s.allCurrent() {
		return false
	}
	return s.Predecessor != ""
}

func awaitPredecessor(s Observed) Decision {
	return decide.Wait(recheckLock, opsv1alpha1.ReasonWaitingForLock, "%s comes first", s.Predecessor)
}

// approvalGrace is how long an approved request waits for the approval of a request that comes before it in the rollout
// order. A user may approve both with one kubectl command, but kubectl annotates them one by one, in the order of their
// names.
const approvalGrace = 3 * time.Second

// inApprovalGrace reports whether the request could start, but an earlier request is still proposed and approvalGrace
// has not passed.
func (s Observed) inApprovalGrace() bool {
	lockFree := s.Lock == lock.Verdict{} // The request neither holds the lock nor has to wait for another job.
	couldStart := lockFree && s.Uninstalling == "" && !s.allCurrent()
	if !s.EarlierProposal || !couldStart {
		return false
	}
	return s.WaitingSince.IsZero() || s.Now.Before(s.WaitingSince.Add(approvalGrace))
}

func awaitApprovals(Observed) Decision {
	return stall(opsv1alpha1.ReasonWaitingForLock,
		"waiting %s in case an earlier change is approved too", approvalGrace)
}

// finallyRefused reports whether a check has refused the request. A missing cluster is tolerated while another job is
// ahead, because that job may be recreating the cluster.
func (s Observed) finallyRefused() bool {
	clusterMayReturn := s.ClusterGone != "" && s.queued()
	return s.Refused != nil && !clusterMayReturn
}

func denyRefused(s Observed) Decision {
	return deny(s.Refused.Reason, "%s", s.Refused.Message)
}

// queued reports whether another job runs first, and there may be work left afterwards. A missing cluster counts as
// work left, because the other job may be recreating the cluster.
func (s Observed) queued() bool {
	mayHaveWork := s.ClusterGone != "" || !s.allCurrent()
	return s.Lock.BlockedBy != "" && mayHaveWork
}

// canClearAlarmFirst reports whether the cause of an alarm is gone, and no other job is ahead of the request.
func (s Observed) canClearAlarmFirst() bool {
	return s.ResolvedAlarm != "" && s.Lock.BlockedBy == ""
}

func (s Observed) unreadyTooLong() bool {
	if !s.deadlineExceeded() {
		return false
	}
	return s.membersMissing() || s.tooUnhealthyToStart()
}

func denyNeverReady(s Observed) Decision {
	return deny(opsv1alpha1.ReasonOthersNotHealthy, "after %s, %d of %s are healthy%s. Nothing was changed%s",
		s.Timeout, s.healthyMembers(), text.Count(s.Replicas, "member"), s.problems(), s.remedy())
}

// membersMissing reports whether members are missing for a reason that the request does not address.
func (s Observed) membersMissing() bool {
	addressed := s.ClusterStep != "" || s.repairsNext()
	return len(s.Members) < s.Replicas && !addressed
}

func awaitMissingMembers(s Observed) Decision {
	return stall(opsv1alpha1.ReasonWaitingForMember, "%d of %s exist: waiting for the others%s%s",
		len(s.Members), text.Count(s.Replicas, "member"), s.problems(), s.remedy())
}

// tooUnhealthyToStart reports whether the health of the members keeps the request from starting.
func (s Observed) tooUnhealthyToStart() bool {
	// A step of a scaling is due only if the members that stay are healthy, and keep the quorum.
	isHorizontalScaling := s.TargetReplicas != 0
	if isHorizontalScaling && s.ClusterStep != "" {
		return false
	}

	// With spec.apply: IfReady, the request waits for unhealthy members, unless it is going to repair one.
	waitsForHealth := s.IfReady && !s.repairsNext()
	if waitsForHealth && s.unhealthyBeyondCrashes() {
		return true
	}

	// Regardless of spec.apply, the quorum must allow taking the first member down. An online request takes no member
	// down, and a HorizontalScaling checks the quorum for each of its steps.
	if s.Online || isHorizontalScaling {
		return false
	}
	next := s.next()
	return next != nil && !s.canDisrupt(next)
}

// unhealthyBeyondCrashes reports whether a member is unhealthy for a reason that the request cannot fix. A crashing
// member does not count, because a restart with new values may fix it. That exception does not apply to an in-place
// change, which fixes no crash.
func (s Observed) unhealthyBeyondCrashes() bool {
	shouldBeHealthy := s.count(func(m Member) bool { return !m.Crashing || s.InPlace })
	// If so many members crash that no quorum is possible, the other members are unhealthy only because of those
	// crashes.
	quorumPossible := shouldBeHealthy >= quorum.Of(s.totalMembers())
	return quorumPossible && s.healthyMembers() < shouldBeHealthy
}

func awaitHealthyMembers(s Observed) Decision {
	return stall(opsv1alpha1.ReasonWaitingForQuorum, "waiting for healthy members%s%s", s.problems(), s.remedy())
}

func denyNeverUnblocked(s Observed) Decision {
	return deny(s.Blocked.Reason, "nothing was changed after waiting for %s: %s", s.Timeout, s.Blocked.Message)
}

// startRequest only saves status.startedAt. The first change follows in a later reconcile.
func startRequest(s Observed) Decision {
	return Decision{
		Verb:         statemachine.Persist,
		Starts:       true,
		RequeueAfter: s.pauseAfterStart(),
		Reason:       opsv1alpha1.ReasonChangingMember,
		Message:      s.progress() + pauseNotice(s.NoRestartCause),
	}
}

// startPause keeps the first restart out of the second in which the request started. Timestamps have whole seconds, so
// a Pod that is created in that second would count as old. The pause also lets requests that are approved together with
// this request join it before the first member restarts.
const startPause = time.Second

// pauseAfterStart returns the time from the start of the request to its first change.
func (s Observed) pauseAfterStart() time.Duration {
	// The only concurrent type is VolumeExpansion. It neither compares the age of Pods with its start nor carries other
	// requests, so it needs no pause.
	if s.Concurrent {
		return statemachine.Immediately
	}
	return startPause
}
