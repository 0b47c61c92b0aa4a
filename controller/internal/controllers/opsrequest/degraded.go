package opsrequest

import (
	"fmt"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// disrupts reports whether the request makes this member unavailable for a while.
func (s Observed) disrupts(m *Member) bool { return !s.Harmless || m.NeedsRestart || m.UnderWay != nil }

// repairs reports whether the request replaces a member that is unhealthy already.
func (s Observed) repairs() bool { return s.Replaces && s.next() != nil && !s.next().Healthy }

// unready reports whether the health of the members keeps a request from starting.
func (s Observed) unready() bool {
	return s.IfReady && s.away() && !s.repairs() || !s.Harmless && s.Target == 0 && s.next() != nil && !s.ready()
}

// removed reports whether a ReplaceMember has done all it can: the operator adds no member while another one is not ready.
func (s Observed) removed() bool {
	broken := s.count(func(m Member) bool { return m.Broken })
	return s.Replaces && s.next() == nil && broken > 0 && s.healthy()+broken == len(s.Members) && s.healthy() >= quorum.Of(s.voters())
}

func (s Observed) voters() int { return s.count(func(m Member) bool { return !m.Learner }) }

// remedy advises how to make the unhealthy members healthy. It is empty if there are none.
func (s Observed) remedy() string {
	var first *Member
	for i := range s.Members {
		if m := &s.Members[i]; !m.Healthy && (first == nil || m.Ended || m.Down && !first.Down) {
			first = m
		}
	}
	switch {
	case first == nil:
		return ""
	case first.Ended:
		return ". Delete the ended Pods, or create a Restart request: the operator recreates them on their volumes"
	case s.count(func(m Member) bool { return !m.Down }) < quorum.Of(s.voters()):
		return ". Bring back enough members for a quorum; if they are lost permanently, create a RecoverFromQuorumLoss request"
	case s.healthy() < quorum.Of(s.voters()):
		return ". Enough members are running. If this persists, check their logs and the network between them and the controller"
	case s.Full:
		return fmt.Sprintf(". Bring member %s back: it cannot be replaced while the database is full", first.Name)
	}
	return fmt.Sprintf(". Bring member %[1]s back, or create a ReplaceMember request with spec.member: %[1]s", first.Name)
}

func (s Observed) alarms() string {
	if s.Alarms == "" {
		return ""
	}
	return "; active alarms: " + s.Alarms
}

func clearAlarm(s Observed) Decision {
	return do("ClearAlarm", (*reconcileContext).clearAlarm, opsv1alpha1.ReasonClearingAlarm, "clearing the %s alarm, whose cause is gone", s.Resolved)
}

func awaitUnblocked(s Observed) Decision {
	return wait(recheckOthers, s.Blocked.Reason, "waiting: %s", s.Blocked.Message)
}

func neverUnblocked(s Observed) Decision {
	if s.Started.IsZero() {
		return end(opsv1alpha1.Denied, s.Blocked.Reason, "nothing was changed after waiting for %s: %s", s.Timeout, s.Blocked.Message)
	}
	return end(opsv1alpha1.Failed, s.Blocked.Reason, "%s, and the others were not changed after waiting for %s: %s",
		s.state(), s.Timeout, s.Blocked.Message)
}

func memberRemoved(s Observed) Decision {
	return Decision{Verb: statemachine.Succeed, RequeueAfter: statemachine.Immediately, Reason: opsv1alpha1.ReasonMemberRemoved, Message: fmt.Sprintf(
		"the member was removed, and %d of %d are healthy. The etcd-operator adds its replacement once all remaining members are ready%s%s",
		s.healthy(), s.Wanted, s.trouble(""), s.remedy())}
}

func unmet(s Observed) Decision {
	return end(opsv1alpha1.Failed, s.Unmet.Reason, "%s, but %s", s.state(), s.Unmet.Message)
}

// notEvicted ends a request whose member kept its Pod until the timeout.
func notEvicted(s Observed) Decision {
	m, reason, cause := s.underWay(), opsv1alpha1.ReasonMemberNotBack, "the quorum or a PodDisruptionBudget did not allow its eviction"
	if s.Blocked != nil {
		reason, cause = s.Blocked.Reason, s.Blocked.Message
	}
	return end(opsv1alpha1.Failed, reason, "member %s was not restarted within %s: %s%s. %s",
		m.Name, s.Timeout, cause, s.trouble(m.Name), s.state())
}

// abandon ends a request whose state cannot be read. A final phase releases the lock.
func abandon(s Observed, p *reconcileContext, u statemachine.Unreadable) (Decision, bool) {
	switch {
	case p.operation.Sleeps && !s.Started.IsZero(): // only the full state shows when control planes can be scaled back up
		return Decision{}, false
	case u.Deleting && (u.Ended || s.Started.IsZero()):
		return letGo(s), s.Held
	case u.Ended || !u.Expired:
		return Decision{}, false
	case s.Started.IsZero():
		return end(opsv1alpha1.Denied, opsv1alpha1.ReasonNotInTime,
			"cannot read the state of the cluster for %s: %v. Nothing was changed", s.Timeout, u.Err), true
	}
	return end(opsv1alpha1.Failed, opsv1alpha1.ReasonNotInTime,
		"cannot read the state of the cluster for %s: %v. See status.members for what was changed", s.Timeout, u.Err), true
}
