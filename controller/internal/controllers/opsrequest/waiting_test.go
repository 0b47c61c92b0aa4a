package opsrequest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

func TestAWaitingRequestReportsWhyTheNewPodDoesNotStart(t *testing.T) {
	f := moreMemory(t)
	f.neverStarts = func(pod *corev1.Pod) bool { return memoryOf(pod) == "1Gi" }
	f.mutatePod = func(pod *corev1.Pod) {
		if f.neverStarts(pod) {
			waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}
			pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "etcd", State: waiting}}
		}
	}
	var last string
	f.afterWrite = func(int) {
		r := &opsv1alpha1.EtcdOpsRequest{}
		f.must(f.store.Get(f.Context(), client.ObjectKey{Namespace: tenant, Name: "r"}, r))
		if strings.HasPrefix(r.Status.Message, "waiting for member") {
			last = r.Status.Message
		}
	}
	f.requirePhases(opsv1alpha1.Failed)
	require.Contains(t, last, "ImagePullBackOff")
}
