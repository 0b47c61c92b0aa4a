package rolloutdiff

import (
	"cmp"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// ByAge orders members from the oldest to the newest. The operator removes the newest member first.
func ByAge(a, b Member) int {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
}

// OnlyStuckMembersBlock reports whether the operator waits for stuck members that the cluster does not depend on, and
// for no others. The operator scales down without regard to the quorum, so that is checked here.
func OnlyStuckMembersBlock(members []Member, replicas int) bool {
	anyStuck := false
	var voterHealth []bool
	for i, m := range slices.SortedFunc(slices.Values(members), ByAge) {
		leaves := i >= replicas
		dispensable := m.Joining() || leaves
		switch {
		case m.Stuck() && dispensable:
			anyStuck = true
			if m.Status.IsVoter || !m.Joining() {
				voterHealth = append(voterHealth, false)
			}
		// Serving would not do: the operator updates status.isVoter only once all members exist.
		case m.Ready() && !m.Stuck():
			voterHealth = append(voterHealth, true)
		default:
			return false
		}
	}
	return anyStuck && quorum.CanShrink(voterHealth, replicas)
}

// OnlyMemberIsStuck reports whether an etcd has one member, which cannot start. A restart then adds no downtime.
func OnlyMemberIsStuck(members []Member) bool {
	return len(members) == 1 && members[0].Stuck()
}
