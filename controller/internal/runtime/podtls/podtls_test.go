package podtls

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

func TestThePublicKeyIgnoresInjectedInitContainers(t *testing.T) {
	succeeded := func(name, message string) corev1.ContainerStatus {
		state := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: message}}
		return corev1.ContainerStatus{Name: name, State: state}
	}
	pod := &corev1.Pod{}

	pod.Status.InitContainerStatuses = []corev1.ContainerStatus{succeeded("injected", "done"), {Name: "create-key"}}
	require.Empty(t, PublicKey(pod))

	pod.Status.InitContainerStatuses = []corev1.ContainerStatus{succeeded("injected", ""), succeeded("create-key", "ab")}
	require.Equal(t, "ab", PublicKey(pod))
}
