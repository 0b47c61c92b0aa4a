package members

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// EtcdContainer is the name of the etcd container in a member's Pod.
const EtcdContainer = "etcd"

// Member is an EtcdMember with its Pod and its volume claim. Its methods are the only judges of a member's state.
type Member struct {
	*etcdv1alpha2.EtcdMember
	// Pod is nil if the member has no Pod, or if PodUnknown is set.
	Pod *corev1.Pod
	// Claim is nil if the member has no claim, or if ClaimUnknown is set.
	Claim *corev1.PersistentVolumeClaim

	// PodUnknown and ClaimUnknown mean that the object was not read, to save a call or for lack of permission.
	PodUnknown   bool
	ClaimUnknown bool
}

// Reported returns a member of which only the EtcdMember is known.
func Reported(member *etcdv1alpha2.EtcdMember) Member {
	return Member{EtcdMember: member, PodUnknown: true, ClaimUnknown: true}
}

// ReadyCondition returns the operator's condition Ready. It is empty if the member has none.
func (m Member) ReadyCondition() metav1.Condition {
	return status.Find(m.Status.Conditions, etcdv1alpha2.ConditionReady)
}

// ReportedReady reports whether the operator considers the member ready. That lags behind the Pod, and stays true while
// the operator is down or cannot create the Pod.
func (m Member) ReportedReady() bool {
	return m.ReadyCondition().Status == metav1.ConditionTrue
}

// Ready reports whether the operator considers the member ready, and nothing that is known contradicts it.
func (m Member) Ready() bool {
	if !m.ReportedReady() || !m.DeletionTimestamp.IsZero() {
		return false
	}
	if m.PodUnknown {
		return !m.PodMissing()
	}
	return m.HasLivePod() && !m.PodUnready()
}

// Serving reports whether the member is a ready voter.
func (m Member) Serving() bool {
	return m.Status.IsVoter && m.Ready()
}

// ServesWhileDeleted reports whether the member is being deleted, but its Pod is still ready. That lasts for as long as
// etcd refuses to remove the member, because the quorum needs it.
func (m Member) ServesWhileDeleted() bool {
	return !m.DeletionTimestamp.IsZero() && m.Pod != nil && pods.Serving(m.Pod)
}

// HasLivePod reports whether the member has a Pod that is neither terminating nor has ended.
func (m Member) HasLivePod() bool {
	if m.Pod == nil {
		return false
	}
	return m.Pod.DeletionTimestamp.IsZero() && !pods.Ended(m.Pod)
}

// PodUnready reports whether the member has a Pod that says that it is not ready.
func (m Member) PodUnready() bool {
	return m.Pod != nil && slices.ContainsFunc(m.Pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status != corev1.ConditionTrue
	})
}

// PodMissing reports whether the controller has found that the operator does not create the member's Pod.
func (m Member) PodMissing() bool {
	return m.Annotations[opsv1alpha1.AnnotationPodMissing] != ""
}

// DataLost reports whether the member is known to have lost both its Pod and its claim.
func (m Member) DataLost() bool {
	claimIsGone := m.Claim == nil && !m.ClaimUnknown
	hadClaim := m.Status.PVCName != ""
	lostClaim := hadClaim && claimIsGone
	return lostClaim && m.PodMissing()
}

// Vote returns the member's part in the quorum that a snapshot needs. A missing Pod alone does not cost the vote,
// because a restore would then delete an intact volume without a safety snapshot.
func (m Member) Vote() quorum.Member {
	return quorum.Member{
		Ready:   m.ReportedReady() && !m.DataLost(),
		Since:   m.ReadyCondition().LastTransitionTime.Time,
		Voter:   m.Status.IsVoter,
		Current: m.DeletionTimestamp.IsZero(),
	}
}

// Stuck reports whether a member cannot start with its spec: its Pod is refused, fits no node or lacks its image. A
// joining member is also stuck if it runs out of memory.
func (m Member) Stuck() bool {
	if m.Spec.Dormant || !m.DeletionTimestamp.IsZero() {
		return false
	}
	if m.Pod == nil {
		return m.PodMissing()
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

// NeverStarted reports whether a member is stuck as a learner. It has no vote, so the quorum does not depend on it.
func (m Member) NeverStarted() bool {
	return m.Stuck() && m.Joining() && !m.Status.IsVoter
}

// Crashed reports whether the member's etcd has exited and is waiting to be restarted.
func (m Member) Crashed() bool {
	if m.Pod == nil {
		return false
	}
	for _, container := range m.Pod.Status.ContainerStatuses {
		if container.Name != EtcdContainer {
			continue
		}
		exited := container.State.Terminated != nil
		awaitsRestart := container.State.Waiting != nil && container.LastTerminationState.Terminated != nil
		if exited || awaitsRestart {
			return true
		}
	}
	return false
}

// OOMKilledSince reports whether the member's etcd was last terminated for lack of memory, at or after the given time.
func (m Member) OOMKilledSince(since time.Time) bool {
	if m.Pod == nil {
		return false
	}
	for _, container := range m.Pod.Status.ContainerStatuses {
		if container.Name != EtcdContainer {
			continue
		}
		if isOOMKillSince(container.State, since) || isOOMKillSince(container.LastTerminationState, since) {
			return true
		}
	}
	return false
}

func isOOMKillSince(state corev1.ContainerState, since time.Time) bool {
	oomKilled := state.Terminated != nil && state.Terminated.Reason == "OOMKilled"
	return oomKilled && !state.Terminated.FinishedAt.Time.Before(since)
}

// RunningVersion returns the etcd version that the member last ran. It is empty for a member that has never started.
func (m Member) RunningVersion() string {
	if !m.Status.IsVoter {
		return m.Status.Version
	}
	// A voter has run before, even if its status has no version.
	return cmp.Or(m.Status.Version, m.Spec.Version)
}
