// Package quorum does the quorum arithmetic of an etcd cluster. It has no dependencies and no side effects.
package quorum

import (
	"slices"
	"time"
)

// Member is the state of one EtcdMember.
type Member struct {
	// Ready reports that the member's condition Ready is True.
	Ready bool
	// Voter is the member's status.isVoter, which is false for a learner.
	Voter bool
	// Since is when Ready last changed, or zero if that is unknown.
	Since time.Time
	// Current is false if the member is being deleted, or belongs to an earlier cluster of the same name.
	Current bool
}

// Verdict is the result of Count.
type Verdict struct {
	ReadyVoters int
	Voters      int
	// Needed is the number of ready voters that form a quorum. It is at least 1.
	Needed int
	// LostAt is when the quorum was lost, according to the members' transition times. It is zero while there is a
	// quorum.
	LostAt time.Time
}

// CanServe reports whether the ready voters form a quorum.
func (v Verdict) CanServe() bool {
	return v.ReadyVoters >= v.Needed
}

// Count counts the current voters. The cluster's own status is of no use for this: its Available condition appears
// before any member is ready, and its readyMembers is stale while a member is being added.
func Count(members []Member) Verdict {
	var verdict Verdict
	var failureTimes []time.Time
	for _, member := range members {
		if !member.Current || !member.Voter {
			continue
		}
		verdict.Voters++
		if member.Ready {
			verdict.ReadyVoters++
		} else {
			failureTimes = append(failureTimes, member.Since)
		}
	}
	verdict.Needed = Of(verdict.Voters)

	if verdict.Voters > 0 && !verdict.CanServe() {
		// The quorum was lost with the first failure beyond the number that the cluster tolerates.
		tolerated := verdict.Voters - verdict.Needed
		slices.SortFunc(failureTimes, time.Time.Compare)
		verdict.LostAt = failureTimes[tolerated]
	}
	return verdict
}

// Of returns the quorum of n voters.
func Of(n int) int {
	return n/2 + 1
}

// NextSize returns the next cluster size when scaling from one size to another. The sizes on the way are odd, for
// example 1, 3, 5. The scaling may stop at any of them, and an even size tolerates no more failures than the odd size
// below it.
func NextSize(from, to int) int {
	// The next odd size is two away from an odd size, and one away from an even size.
	step := 2
	if from%2 == 0 {
		step = 1
	}
	switch {
	case from < to:
		return min(to, from+step)
	case from > to:
		return max(to, from-step)
	default:
		return to
	}
}

// CanShrink reports whether a cluster keeps its quorum at every size while it shrinks to finalSize. healthy has one
// entry for each voter, and the voters are removed one by one from its end.
func CanShrink(healthy []bool, finalSize int) bool {
	healthyCount := 0
	for i, isHealthy := range healthy {
		if isHealthy {
			healthyCount++
		}
		// When the cluster has this size, it consists of the voters that were counted so far.
		size := i + 1
		isOnTheWay := size >= finalSize
		if isOnTheWay && healthyCount < Of(size) {
			return false
		}
	}
	return true
}
