package specdiff

import (
	"cmp"
	"slices"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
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
