package opsrequest

import (
	"cmp"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

const (
	// usualRestartTime is how long a restart normally takes. During that time, the status does not report why a new Pod
	// is not ready yet.
	usualRestartTime = 30 * time.Second
	// maxMismatches limits the Pods that start without the new values. The operator's stale cache can explain one such
	// Pod. More of them point to a webhook that changes the values.
	maxMismatches = 3
)

// restartRules apply while a member has a restart record. They evict the member's old Pod and wait for the new Pod. If
// the new Pod does not become healthy, they roll the member back. Their actions are in restart.go.
//
// The restart record is an annotation on the member, and Member.Restart has its content. A member's values are the
// parts of its spec that the request rolls out. A mismatch is a new Pod that started without the new values.
var restartRules = []Rule{
	on("Retry", Observed.canRetry, retryMember),
	on("RolledBack", Observed.rollbackEnded, failRolledBack),
	on("OverruledMidway", func(s Observed) bool { return s.Overruled != "" }, failOverruled),
	on("YieldLockMidway", Observed.mustYieldLock, unlock),
	on("LockAgainMidway", Observed.canAcquireLock, acquireLock),
	on("AwaitLockMidway", Observed.needsLock, awaitLock),
	on("Reapply", Observed.needsReapply, reapplyValues),
	on("Restarted", Observed.memberIsBack, completeRestart),
	on("RepairNext", Observed.quorumNeedsNextMember, repairNextMember),
	on("RollBack", Observed.needsRollback, rollBackOrFail),
	on("StepDown", Observed.mustStepDown, moveLeader),
	on("Evict", Observed.evictable, evictOldPod),
	on("EvictAgain", Observed.newPodHealthy, evictNewPod),
	on("AwaitMember", always, awaitMember),
}

// restarting returns the member that is being restarted, or nil.
func (s Observed) restarting() *Member {
	for i := range s.Members {
		if s.Members[i].Restart != nil {
			return &s.Members[i]
		}
	}
	return nil
}

// hasPod reports whether the member has a Pod that is not being deleted.
func (m *Member) hasPod() bool { return m.Pod != "" && !m.Terminating }

// hasOldPod reports whether a restarting member still has the Pod that is to be evicted.
func (m *Member) hasOldPod() bool { return m.hasPod() && m.Pod == m.Restart.Pod }

// hasNewPod reports whether a restarting member has a Pod other than the one that was to be evicted.
func (m *Member) hasNewPod() bool { return m.hasPod() && m.Pod != m.Restart.Pod }

// unhealthyDuringRollback reports whether a restarting member has its previous values again, and is not healthy. The
// cluster loses nothing if the Pod of such a member is evicted.
func (m *Member) unhealthyDuringRollback() bool { return m.Restart.RolledBack && !m.Healthy }

func (s Observed) restartTimedOut() bool {
	return s.Now.Sub(s.restarting().Restart.At) >= s.Timeout
}

// desiredValues names the values that the restarting member was given, for messages.
func (s Observed) desiredValues() string {
	return cmp.Or(s.Desired, "the EtcdCluster's affinity, topologySpreadConstraints, tolerations and imagePullSecrets")
}

// rollbackEnded reports whether the member was restarted with its previous values, or that restart has timed out too.
func (s Observed) rollbackEnded() bool {
	m := s.restarting()
	if !m.Restart.RolledBack {
		return false
	}
	return m.hasNewPod() || s.restartTimedOut()
}

func (s Observed) canRetry() bool {
	if s.Retries <= 0 || s.Deleting {
		return false
	}
	return s.rollbackEnded()
}

// retryMember removes the restart record. The member is not current, so progressRules then restart it again.
func retryMember(s Observed) Decision {
	d := decide.Do(clearRestart, opsv1alpha1.ReasonMemberNotBack,
		"member %s did not come back with %s; retrying (retries left: %d)",
		s.restarting().Name, s.desiredValues(), s.Retries-1)
	return d.With(effects{retries: true})
}

func failRolledBack(s Observed) Decision {
	m := s.restarting()
	// The rollback clears the record's Pod if the member still runs in its original Pod.
	if neverEvicted := m.Restart.Pod == "" && m.Healthy; neverEvicted {
		return failNotEvicted(s)
	}

	remedy := "Correct the values"
	switch {
	case s.Blocked != nil:
		remedy = fmt.Sprintf("Its Pod still has the new values: %s. %s", s.Blocked.Message, remedy)
	case m.Restart.Mismatches >= maxMismatches:
		remedy = "Its Pods start with other values: look for an autoscaler, webhook or image mirror that changes them"
	case m.Restart.Cause != "":
		remedy = fmt.Sprintf("Cause: %s. %s", m.Restart.Cause, remedy)
	}
	return fail(opsv1alpha1.ReasonMemberNotBack, "member %s did not come back with %s, and was rolled back%s. %s; "+
		"the remaining members were not changed. %s, then create another request",
		m.Name, s.desiredValues(), m.Restart.Kept, s.progress(), remedy)
}

// failNotEvicted ends a request whose member kept its Pod until the timeout.
func failNotEvicted(s Observed) Decision {
	reason := opsv1alpha1.ReasonMemberNotBack
	m := s.restarting()
	cause := cmp.Or(m.Restart.Cause, s.LastError, "the quorum or a PodDisruptionBudget did not allow its eviction")
	if s.Blocked != nil {
		reason = s.Blocked.Reason
		cause = s.Blocked.Message
	}

	return fail(reason, "member %s was not restarted within %s: %s%s%s. %s",
		m.Name, s.Timeout, cause, s.problemsExcept(m.Name), m.Restart.Kept, s.progress())
}

// needsReapply reports whether the EtcdCluster has changed during a restart that has not been rolled back.
func (s Observed) needsReapply() bool {
	restart := s.restarting().Restart
	return restart.Outdated && !restart.RolledBack
}

func reapplyValues(s Observed) Decision {
	return decide.Do(action("Reapply", (*reconcileContext).reapply), opsv1alpha1.ReasonChangingMember,
		"the EtcdCluster has changed: applying %s to member %s again", s.desiredValues(), s.restarting().Name)
}

// restarted reports whether the member has a new Pod that runs with the new values and does not crash.
func (s Observed) restarted() bool {
	m := s.restarting()
	if !m.hasNewPod() || m.Crashing {
		return false
	}
	// An in-place change is completed only after the restart, so its member need not be current yet.
	return m.Current || s.InPlace
}

func (s Observed) memberIsBack() bool {
	return s.restarted() && s.restarting().Healthy
}

func completeRestart(s Observed) Decision {
	return decide.Do(clearRestart, opsv1alpha1.ReasonChangingMember,
		"member %s is back; %s", s.restarting().Name, s.progress())
}

// quorumNeedsNextMember reports whether the restarted member lacks a quorum because the next member awaits repair.
// Waiting would not help: the next member has to get the new values too.
func (s Observed) quorumNeedsNextMember() bool {
	if !s.restarted() || s.healthyMembers() > 0 {
		return false
	}
	next := s.next()
	return next != nil && next.awaitsRepair()
}

func repairNextMember(s Observed) Decision {
	return decide.Do(clearRestart, opsv1alpha1.ReasonChangingMember,
		"member %s was restarted, but has no quorum while %s is down: restarting that member next",
		s.restarting().Name, s.next().Name)
}

// needsRollback reports whether the restart has failed.
func (s Observed) needsRollback() bool {
	m := s.restarting()
	if m.Restart.RolledBack {
		return false
	}

	if cancelled := s.Deleting && m.Stuck && !m.hasOldPod(); cancelled {
		return true
	}

	// Crashes of the old Pod do not count, because the change may fix them.
	newPodCrashes := m.hasNewPod() && m.Crashing
	valuesNeverArrive := m.Restart.Mismatches >= maxMismatches
	return s.restartTimedOut() || newPodCrashes || valuesNeverArrive
}

// rollBackOrFail gives the member its previous values. It fails the request instead if the restart changed no values,
// or if the member could no longer run with the previous values.
func rollBackOrFail(s Observed) Decision {
	m := s.restarting()
	neverEvicted := m.hasOldPod() && m.Restart.Mismatches == 0
	switch {
	case !s.CanRollBack && neverEvicted:
		return failNotEvicted(s)
	case m.Restart.Irreversible != "":
		return fail(opsv1alpha1.ReasonMemberNotBack,
			"member %s did not come back with %s (%s), and was not rolled back: %s%s",
			m.Name, s.desiredValues(), m.Problem, m.Restart.Irreversible, s.remedy())
	case !s.CanRollBack:
		return fail(opsv1alpha1.ReasonMemberNotBack,
			"member %s did not come back: %s. The other members were not changed", m.Name, m.Problem)
	}

	d := decide.Do(action("RollBack", (*reconcileContext).rollBack), opsv1alpha1.ReasonMemberNotBack,
		"member %s did not come back (%s): rolling it back", m.Name, cmp.Or(m.Problem, "it runs with other values"))
	return d.With(effects{eventType: corev1.EventTypeWarning})
}

// evictable reports whether the old Pod still exists, nothing blocks its eviction, and the quorum does not need it.
func (s Observed) evictable() bool {
	m := s.restarting()
	if !m.hasOldPod() || s.Blocked != nil {
		return false
	}
	return s.canDisrupt(m) || m.unhealthyDuringRollback()
}

// mustStepDown reports whether the member is about to be evicted while it is the leader, and a follower can take over.
func (s Observed) mustStepDown() bool {
	if !s.evictable() {
		return false
	}
	return s.restarting().Leader && s.nextLeader() != nil
}

func evictOldPod(s Observed) Decision {
	return decide.Do(action("Evict", (*reconcileContext).evict), opsv1alpha1.ReasonChangingMember,
		"restarting member %s", s.restarting().Name).WithoutStatus()
}

// newPodHealthy reports whether the member is healthy in a new Pod. The rule Restarted comes first, so in restartRules
// this means that the new Pod lacks the new values.
func (s Observed) newPodHealthy() bool {
	m := s.restarting()
	return m.hasNewPod() && m.Healthy
}

func evictNewPod(s Observed) Decision {
	return decide.Do(action("RecordMismatch", (*reconcileContext).recordMismatch), opsv1alpha1.ReasonChangingMember,
		"the new Pod of member %s has outdated values: restarting it again", s.restarting().Name).WithoutStatus()
}

// awaitMember waits for the next event of a restart. The wait is not marked as stalled, because a restart has its own
// timeout.
func awaitMember(s Observed) Decision {
	if s.Blocked != nil {
		return awaitUnblocked(s).With(effects{stalled: false})
	}

	m := s.restarting()
	d := decide.Wait(recheckMember, opsv1alpha1.ReasonWaitingForMember, "waiting for member %s: %s", m.Name, m.Problem)

	// If it is known why the member has no Pod, the message says so at once.
	if causeKnown := m.Pod == "" && m.Problem != handler.NoPod; causeKnown {
		return d
	}
	// KeepMessage leaves the message in the status as it is, so that transient states cause no writes.
	if !m.hasNewPod() {
		d.Message = fmt.Sprintf("waiting for the old Pod of member %s to terminate%s", m.Name, s.problemsExcept(m.Name))
		d.KeepMessage = true
		return d
	}
	d.KeepMessage = s.Now.Sub(m.Restart.At) < usualRestartTime
	return d
}
