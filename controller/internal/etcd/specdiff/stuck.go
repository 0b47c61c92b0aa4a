package specdiff

import (
	"cmp"
	"slices"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// Stuck reports whether a member cannot start with its spec: its Pod is refused, fits no node or lacks its image. A
// joining member is also stuck if it runs out of memory.
func (m Member) Stuck() bool {
	if m.Spec.Dormant || !m.DeletionTimestamp.IsZero() {
		return false
	}
	if m.Pod == nil {
		return m.Annotations[opsv1alpha1.AnnotationPodMissing] != ""
	}
	lacksMemory := m.Joining() && m.Crashed() && m.OOMKilledSince(m.CreationTimestamp.Time)
	return pods.LacksNode(m.Pod) || m.LacksImage() || lacksMemory
}

// LacksImage reports whether the kubelet has failed to get an image of the member's Pod.
func (m Member) LacksImage() bool {
	return m.Pod != nil && slices.ContainsFunc(m.Pod.Status.ContainerStatuses, pods.LacksImage)
}

// Joining reports whether a member has never been ready. The operator records the ID when a member first is.
func (m Member) Joining() bool {
	return m.Status.MemberID == ""
}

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
		case m.ready() && !m.Stuck():
			voterHealth = append(voterHealth, true)
		default:
			return false
		}
	}
	return anyStuck && quorum.CanShrink(voterHealth, replicas)
}

// NeverStarted reports whether a member is stuck as a learner. It has no vote, so the quorum does not depend on it.
func (m Member) NeverStarted() bool {
	return m.Stuck() && m.Joining() && !m.Status.IsVoter
}

// OnlyMemberIsStuck reports whether an etcd has one member, which cannot start. A restart then adds no downtime.
func OnlyMemberIsStuck(members []Member) bool {
	return len(members) == 1 && members[0].Stuck()
}
