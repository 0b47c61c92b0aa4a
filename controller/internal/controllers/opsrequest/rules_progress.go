package opsrequest

import (
	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// progressRules apply to a started request while no member is restarting. They end the request, or choose its next
// change. The last three rules may assume that there is a next member, because AwaitQuorum matches every state without
// one.
//
// A member is current once the request has been applied to it. The next member is the first that is not current.
var progressRules = []Rule{
	on("PauseAfterStart", Observed.justStarted, awaitEndOfPause),
	on("Stopped", Observed.mustStop, failStopped),
	on("Overruled", func(s Observed) bool { return s.Overruled != "" }, failOverruled),
	on("ClearAlarm", func(s Observed) bool { return s.ResolvedAlarm != "" }, clearAlarm),
	on("StillFull", Observed.doneButStillFull, failStillFull),
	on("Removed", Observed.removedWithoutReplacement, succeedRemoved),
	on("Successful", Observed.complete, succeedAllCurrent),
	on("Aborted", Observed.abortedWithWorkLeft, failAborted),
	on("DeferRest", Observed.canPauseForUninstall, awaitNextController),
	on("AddFinalizerLate", Observed.needsFinalizer, addFinalizer),
	on("ScalingCorrected", Observed.scalingIsCorrected, failCorrected),
	on("YieldLock", Observed.mustYieldLock, unlock),
	on("LockAgain", Observed.canAcquireLock, acquireLock),
	on("AwaitLock", Observed.needsLock, awaitLock),
	on("Carry", func(s Observed) bool { return len(s.Joining) > 0 }, carryJoining),
	on("ClusterStep", Observed.canTakeClusterStep, takeClusterStep),
	on("NotInTime", Observed.waitedTooLong, failNotInTime),
	on("AwaitInPlace", Observed.mustWait, awaitInPlace),
	on("BlockedTooLong", Observed.blockedTooLong, failBlocked),
	on("Blocked", func(s Observed) bool { return s.Blocked != nil }, awaitUnblocked),
	on("OthersNotHealthy", Observed.unhealthyTooLong, failOthersNotHealthy),
	on("AwaitQuorum", func(s Observed) bool { return !s.canProceed() }, awaitQuorum),
	on("MoveLeader", Observed.nextMustStepDown, moveLeader),
	on("InPlace", Observed.changesNextInPlace, changeInPlace),
	on("BeginRestart", always, restartNextMember),
}

func (s Observed) justStarted() bool {
	return s.Now.Before(s.Started.Add(s.pauseAfterStart()))
}

func awaitEndOfPause(s Observed) Decision {
	return decide.Wait(s.pauseAfterStart(), opsv1alpha1.ReasonChangingMember, "%s", s.progress()).WithoutStatus()
}

// mustStop reports whether the request ends because it was deleted. A request that is risky to interrupt continues for
// as long as it does not have to wait.
func (s Observed) mustStop() bool {
	if !s.Deleting {
		return false
	}
	safeToInterrupt := s.IfInterrupted == ""
	return safeToInterrupt || s.mustWait()
}

func failStopped(s Observed) Decision {
	return fail(opsv1alpha1.ReasonStopped,
		"the request was deleted: %s%s", s.progress(), optional(". ", s.IfInterrupted))
}

func (s Observed) doneButStillFull() bool {
	return s.StillFull != nil && s.allCurrent()
}

func failStillFull(s Observed) Decision {
	return fail(s.StillFull.Reason, "%s, but %s", s.progress(), s.StillFull.Message)
}

// removedWithoutReplacement reports whether a ReplaceMember has done all it can. The member is removed, but other
// members were broken before the request started. The operator adds no replacement until those members are ready.
func (s Observed) removedWithoutReplacement() bool {
	if memberRemoved := s.Replaces && s.next() == nil; !memberRemoved {
		return false
	}

	broken := s.count(func(m Member) bool { return m.Broken })
	restHealthy := s.healthyMembers()+broken == len(s.Members)
	hasQuorum := s.healthyMembers() >= quorum.Of(s.votingMembers())
	return broken > 0 && restHealthy && hasQuorum
}

func succeedRemoved(s Observed) Decision {
	return succeed(opsv1alpha1.ReasonMemberRemoved, "the member was removed, and %d of %d are healthy. "+
		"The etcd-operator adds its replacement once all remaining members are ready%s%s",
		s.healthyMembers(), s.Replicas, s.problems(), s.remedy())
}

// complete reports whether nothing is left to do. A request that has disrupted members also waits until all members are
// healthy again.
func (s Observed) complete() bool {
	if s.ClusterStep != "" || !s.allCurrent() {
		return false
	}
	allHealthy := s.healthyMembers() == s.totalMembers()
	return s.Online || allHealthy
}

func (s Observed) abortedWithWorkLeft() bool {
	return s.Aborted != nil && s.next() != nil
}

func failAborted(s Observed) Decision {
	return fail(s.Aborted.Reason, "%s. %s", s.Aborted.Message, s.progress())
}

// canPauseForUninstall reports whether the controller is being uninstalled, and the request does no harm if it stops
// here.
func (s Observed) canPauseForUninstall() bool {
	safeToInterrupt := s.IfInterrupted == "" && !s.ScaledDown
	return s.Uninstalling != "" && safeToInterrupt
}

// needsFinalizer reports whether a started request lacks the finalizer. That happens if it started as a part of another
// request's rolling restart, and now has to do the rest itself.
func (s Observed) needsFinalizer() bool {
	return !s.HasFinalizer && !s.Deleting
}

func (s Observed) canTakeClusterStep() bool {
	return s.ClusterStep != "" && s.Blocked == nil
}

func takeClusterStep(s Observed) Decision {
	do := action("ClusterStep", func(rc *reconcileContext) error {
		return rc.handler.ClusterStep.Do(rc.ctx, &rc.Context)
	})
	return decide.Do(do, opsv1alpha1.ReasonChangingMember, "%s", s.ClusterStep)
}

// mustWait reports whether the request cannot act on the next member, or waits for members that do not exist yet.
func (s Observed) mustWait() bool {
	if next := s.next(); next != nil {
		return s.ClusterWide || next.WaitingFor != ""
	}
	return len(s.Members) < s.totalMembers()
}

func (s Observed) waitedTooLong() bool {
	return s.mustWait() && s.deadlineExceeded()
}

func failNotInTime(s Observed) Decision {
	return failWithoutProgress(s, s.waitingFor())
}

// awaitInPlace waits for a change that needs no restart, such as a growing volume or a member that is being added.
func awaitInPlace(s Observed) Decision {
	d := stall(opsv1alpha1.ReasonWaitingForMember, "waiting for %s; %s%s",
		s.waitingFor(), s.progress(), pauseNotice(s.NoRestartCause))

	// A volume expansion polls more often at first, because volumes have no watch and often grow within seconds.
	isVolumeExpansion := s.Concurrent
	if isVolumeExpansion && s.Now.Sub(s.Started) < usualRestartTime {
		return d.Requeue(recheckMember)
	}
	return d
}

func failBlocked(s Observed) Decision {
	return fail(s.Blocked.Reason, "%s, and the others were not changed after waiting for %s: %s",
		s.progress(), s.Timeout, s.Blocked.Message)
}

func (s Observed) unhealthyTooLong() bool {
	return !s.canProceed() && s.deadlineExceeded()
}

func failOthersNotHealthy(s Observed) Decision {
	if s.next() == nil {
		return fail(opsv1alpha1.ReasonOthersNotHealthy, "%s, but not all became healthy within %s%s%s",
			s.progress(), s.Timeout, s.problems(), s.remedy())
	}
	return fail(opsv1alpha1.ReasonOthersNotHealthy,
		"no member could be restarted for %s without a risk to the quorum%s. %s; "+
			"the remaining members were not changed%s",
		s.Timeout, s.problems(), s.progress(), s.remedy())
}

func awaitQuorum(s Observed) Decision {
	return stall(opsv1alpha1.ReasonWaitingForQuorum, "%s; waiting for healthy members%s", s.progress(), s.problems())
}

// nextMustStepDown reports whether the next change would take the leader down, and a follower can take over.
func (s Observed) nextMustStepDown() bool {
	next := s.next()
	disruptsLeader := next.Leader && s.disrupts(next)
	return disruptsLeader && s.nextLeader() != nil
}

func (s Observed) changesNextInPlace() bool {
	return s.InPlace && !s.next().NeedsRestart
}

func changeInPlace(s Observed) Decision {
	name := s.next().Name
	do := action("InPlace", func(rc *reconcileContext) error {
		return rc.handler.Apply(rc.ctx, &rc.Context, rc.Member(name))
	})
	d := decide.Do(do, opsv1alpha1.ReasonChangingMember, "working on member %s; %s%s",
		name, s.progress(), pauseNotice(s.NoRestartCause))
	return d.With(effects{changesInPlace: true})
}

func restartNextMember(s Observed) Decision {
	name := s.next().Name
	d := decide.Do(action("BeginRestart", (*reconcileContext).beginRestart), opsv1alpha1.ReasonChangingMember,
		"restarting member %s; %s", name, s.progress())
	return d.With(effects{restarts: name, eventType: corev1.EventTypeNormal})
}
