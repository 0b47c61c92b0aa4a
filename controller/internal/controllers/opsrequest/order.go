package opsrequest

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// This file decides in which order the members are changed, and whether the quorum allows the next change. A member is
// current once the request has been applied to it.

// remainingMembers returns the members that are not current, in the order in which they are changed. A member whose
// change has begun comes first, then those that await repair, other unhealthy members, followers, and the leader. In a
// concurrent request, the members that already wait for their change come last.
func (s Observed) remainingMembers() []*Member {
	var begun, toRepair, blocked, unhealthy, followers, leader, waiting []*Member
	for i := range s.Members {
		m := &s.Members[i]
		if m.Current {
			continue
		}

		switch {
		case m.Begun:
			begun = append(begun, m)
		case s.Concurrent && m.WaitingFor != "":
			// These members come last, so that a concurrent change starts on every member before it waits for any.
			waiting = append(waiting, m)
		case m.RepairBlocked:
			// Repairing the others may restore the quorum.
			blocked = append(blocked, m)
		case m.awaitsRepair():
			toRepair = append(toRepair, m)
		case !m.Healthy && !s.Online:
			// Taking an unhealthy member down costs no vote. An online request takes no member down, so it has no
			// reason to prefer such a member.
			unhealthy = append(unhealthy, m)
		case m.Leader:
			leader = append(leader, m)
		default:
			followers = append(followers, m)
		}
	}
	return slices.Concat(begun, toRepair, blocked, unhealthy, followers, leader, waiting)
}

// next returns the member to change next, or nil if all existing members are current.
func (s Observed) next() *Member {
	remaining := s.remainingMembers()
	if len(remaining) == 0 {
		return nil
	}
	return remaining[0]
}

// nextLeader returns a healthy follower that can take over the leadership, or nil. It prefers a current member, because
// the request will not take that member down, and so the leadership moves only once.
func (s Observed) nextLeader() *Member {
	var fallback *Member
	for i := range s.Members {
		m := &s.Members[i]
		if !m.Healthy || m.Leader {
			continue
		}
		if m.Current {
			return m
		}
		if fallback == nil {
			fallback = m
		}
	}
	return fallback
}

// canProceed reports whether there is a next member, and the quorum allows changing it now.
func (s Observed) canProceed() bool {
	next := s.next()
	return next != nil && s.canDisrupt(next)
}

// disrupts reports whether the request makes this member unavailable for a while.
func (s Observed) disrupts(m *Member) bool {
	restarts := m.NeedsRestart || m.Restart != nil
	return !s.Online || restarts
}

// canDisrupt reports whether the cluster can do without this member while the request changes it.
func (s Observed) canDisrupt(m *Member) bool {
	if !s.disrupts(m) {
		return true
	}

	// A member that awaits repair is down, so it may be restarted. A change in place, such as a replacement, must
	// pass the checks below, because the member's volume may still be needed.
	if m.awaitsRepair() && !s.InPlace {
		return true
	}

	healthyOthers := s.count(func(other Member) bool { return other.Name != m.Name && other.Healthy })
	if s.Replaces && !m.Healthy {
		// Only the existing voters count here, because members that do not exist yet have no vote.
		return healthyOthers >= quorum.Of(s.votingMembers())
	}
	if s.needsDowntime() {
		allOthersHealthy := healthyOthers == s.totalMembers()-1
		return s.DowntimeAllowed && allOthersHealthy
	}
	return healthyOthers >= quorum.Of(s.totalMembers())
}

// needsDowntime reports whether the cluster is so small that it loses its quorum without any one member.
func (s Observed) needsDowntime() bool {
	return s.totalMembers()-1 < quorum.Of(s.totalMembers())
}

// repairsNext reports whether the request is going to replace a member that is already unhealthy, or to restart one
// that cannot start without it.
func (s Observed) repairsNext() bool {
	next := s.next()
	if next == nil {
		return false
	}
	replacesUnhealthy := s.Replaces && !next.Healthy
	return replacesUnhealthy || next.Repairable
}
