package defrag

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

func TestTheSchedulePausesAfterAnOOMKill(t *testing.T) {
	start := metav1.NewTime(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC))
	ended := func(reason string) []opsv1alpha1.EtcdOpsRequest {
		return []opsv1alpha1.EtcdOpsRequest{{Status: opsv1alpha1.EtcdOpsRequestStatus{
			StartedAt: &start, Conditions: []metav1.Condition{{Type: "Ready", Reason: reason}},
		}}}
	}
	last := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "OOMKilled", FinishedAt: start}}
	killed := []rolloutdiff.Member{rolloutdiff.MemberOf(nil, &corev1.Pod{Status: corev1.PodStatus{
		ContainerStatuses: []corev1.ContainerStatus{{Name: "etcd", LastTerminationState: last}},
	}})}
	require.True(t, wouldRunOutOfMemory(ended(opsv1alpha1.ReasonOutOfMemory), killed))
	restarted := []rolloutdiff.Member{rolloutdiff.MemberOf(nil, &corev1.Pod{})}
	require.False(t, wouldRunOutOfMemory(ended(opsv1alpha1.ReasonOutOfMemory), restarted), "it has a new Pod")
	require.False(t, wouldRunOutOfMemory(ended(opsv1alpha1.ReasonAllMembersCurrent), killed), "the kill had another cause")
	require.False(t, wouldRunOutOfMemory(nil, killed), "the request was deleted")
}
