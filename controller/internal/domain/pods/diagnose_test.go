package pods

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestDiagnose(t *testing.T) {
	terminated := func(code int32, reason, message string) corev1.ContainerState {
		return corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code, Reason: reason, Message: message}}
	}
	waiting := func(reason, message string) corev1.ContainerState {
		return corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}
	}
	of := func(state corev1.ContainerState) corev1.PodStatus {
		return corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "agent", State: state}}}
	}
	for want, status := range map[string]corev1.PodStatus{
		"0/3 nodes are available": {Conditions: []corev1.PodCondition{
			{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "0/3 nodes are available"},
		}},
		"Evicted The node was low on resource: memory.": {
			Phase: corev1.PodFailed, Reason: "Evicted", Message: "The node was low on resource: memory.",
			ContainerStatuses: []corev1.ContainerStatus{{Name: "agent", State: terminated(137, "Error", "")}},
		},
		"container agent: exit code 137 OOMKilled":             of(terminated(137, "OOMKilled", "")),
		"container agent: exit code 1 no such key":             of(terminated(1, "Error", "no such key\n")),
		"container agent: ImagePullBackOff Back-off pulling x": of(waiting("ImagePullBackOff", "Back-off pulling x")),
		"": of(waiting("ContainerCreating", "")),
	} {
		require.Equal(t, want, Diagnose(&corev1.Pod{Status: status}, time.Now()))
	}
}

// The container that restores a member's data writes no termination message.
func TestLogsCommandForAContainerWithoutATerminationMessage(t *testing.T) {
	failed := &corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error"}
	for want, c := range map[string]corev1.ContainerStatus{
		"kubectl -n tenant logs etcd-0 -c restore": {State: corev1.ContainerState{Terminated: failed}},
		"kubectl -n tenant logs etcd-0 -c restore --previous": {
			State:                corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
			LastTerminationState: corev1.ContainerState{Terminated: failed},
		},
		"": {State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Message: "no such key"}}},
	} {
		c.Name = "restore"
		pod := &corev1.Pod{Namespace: "tenant", Name: "etcd-0"}
		pod.Status.InitContainerStatuses = []corev1.ContainerStatus{c}
		require.Equal(t, want, LogsCommand(pod))
	}
	oom := &corev1.ContainerStateTerminated{ExitCode: 137, Reason: "OOMKilled"}
	killed := []corev1.ContainerStatus{{State: corev1.ContainerState{Terminated: oom}}}
	require.Empty(t, LogsCommand(&corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: killed}}), "the log does not show an OOM kill")
}

// The kubelet reports only in events why it has not started a Pod.
func TestSlowStartIsReported(t *testing.T) {
	now := time.Now()
	waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "PodInitializing"}}
	pod := func(since time.Duration, first corev1.ContainerState) *corev1.Pod {
		return &corev1.Pod{Spec: corev1.PodSpec{NodeName: "n1"}, Status: corev1.PodStatus{
			Conditions: []corev1.PodCondition{
				{Type: corev1.PodScheduled, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(now.Add(-since))},
			},
			InitContainerStatuses: []corev1.ContainerStatus{{Name: "restore", State: first}},
			ContainerStatuses:     []corev1.ContainerStatus{{Name: "etcd", State: waiting}},
		}}
	}
	require.Empty(t, Diagnose(pod(30*time.Second, waiting), now), "the image is being pulled")
	require.Contains(t, Diagnose(pod(2*time.Minute, waiting), now), "node n1 has not started it")
	require.Empty(t, Diagnose(pod(time.Hour, corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}), now), "a long download")
	require.Empty(t, Diagnose(pod(time.Hour, corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}), now))
	silent := pod(2*time.Minute, waiting)
	silent.Status.InitContainerStatuses = nil
	silent.Status.ContainerStatuses = nil
	require.Contains(t, Diagnose(silent, now), "node n1 has not started it", "the node is gone")
}
