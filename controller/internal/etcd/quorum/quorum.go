// Package quorum does the quorum arithmetic of an etcd cluster. It has no dependencies and no side effects.
package quorum

import (
	"slices"
	"time"
)

// Member is the state of one EtcdMember.
type Member struct {
	Ready bool // condition Ready is True
	Voter bool // status.isVoter; false for a learner
	// Since is when Ready last changed, or zero if unknown.
	Since time.Time
	// Current is false for a member that an earlier incarnation of the cluster owns (owner UID differs) or that is being deleted.
	Current bool
}

// Verdict is the result of Count.
type Verdict struct {
	ReadyVoters int
	Voters      int
	Needed      int // voters/2 + 1; at least 1
	// LostAt is when the quorum was lost, according to the members' transition times. It is zero while there is a quorum.
	LostAt time.Time
}

// CanServe reports whether the ready voters form a quorum.
func (v Verdict) CanServe() bool { return v.ReadyVoters >= v.Needed }

// Count counts the current voters. It ignores the cluster's own status: the Available condition appears before any member is ready, and
// readyMembers is stale while a member is being added.
func Count(members []Member) Verdict {
	var v Verdict
	var down []time.Time
	for _, m := range members {
		if !m.Current || !m.Voter {
			continue
		}
		v.Voters++
		if m.Ready {
			v.ReadyVoters++
		} else {
			down = append(down, m.Since)
		}
	}
	v.Needed = Of(v.Voters)
	if spare := v.Voters - v.Needed; len(down) > spare && spare >= 0 {
		slices.SortFunc(down, time.Time.Compare)
		v.LostAt = down[spare] // the first failure beyond what the cluster tolerates
	}
	return v
}

// Of returns the quorum of n voters.
func Of(n int) int { return n/2 + 1 }

// NextSize returns the next cluster size when scaling from one size to another. It is odd, so that the cluster has the full fault
// tolerance of its size if the scaling stops there.
func NextSize(from, to int) int {
	switch {
	case from < to:
		return min(to, from+1+from%2)
	case from > to:
		return max(to, from-1-from%2)
	}
	return to
}

// CanShrink reports whether a cluster keeps its quorum while voters are removed one by one from the end of healthy, until to remain.
func CanShrink(healthy []bool, to int) bool {
	up := 0
	for i, one := range healthy {
		if one {
			up++
		}
		if n := i + 1; n >= to && up < Of(n) {
			return false
		}
	}
	return true
}
