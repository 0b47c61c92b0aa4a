// Package quorum counts votes. It is pure: facts in, verdicts out.
package quorum

import (
	"slices"
	"time"
)

// Member is what one EtcdMember says of itself.
type Member struct {
	Name  string
	Ready bool // condition Ready is True
	Voter bool // status.isVoter; a learner is no voter
	// Since is when Ready changed last; zero where that is not known.
	Since time.Time
	// Current is false for a member that an earlier incarnation of the cluster owns (owner UID differs) or that is being deleted.
	Current bool
}

// Verdict says whether a cluster can serve.
type Verdict struct {
	ReadyVoters int
	Voters      int
	Needed      int // voters/2 + 1; at least 1
	// LostAt is when the quorum was lost, by the times that the members tell; zero while there is one.
	LostAt time.Time
}

// CanServe is true when the ready voters reach the quorum.
func (v Verdict) CanServe() bool { return v.ReadyVoters >= v.Needed }

// Count counts the votes of the current members. Neither the cluster's Available condition nor its readyMembers takes part: the first appears before any
// member is ready, the second is stale while a member is being added.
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
		v.LostAt = down[spare] // as many may fail; with this one it was one more
	}
	return v
}

// Of is the quorum of n voters: n/2 + 1.
func Of(n int) int { return n/2 + 1 }

// Step is the next size on the way from one number of members to another. It is odd, so that whoever stops there has a cluster that bears what its size promises.
func Step(from, to int) int {
	switch {
	case from < to:
		return min(to, from+1+from%2)
	case from > to:
		return max(to, from-1-from%2)
	}
	return to
}

// Shrinks tells that a cluster keeps its quorum while its last voters leave one by one, until so many are left. Healthy says of each voter whether it is.
func Shrinks(healthy []bool, to int) bool {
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
