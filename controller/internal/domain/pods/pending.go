package pods

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// LacksNode reports whether the scheduler has found no node for a Pod. The Pod may be nil.
func LacksNode(pod *corev1.Pod) bool {
	if pod == nil {
		return false
	}
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonUnschedulable
	})
}

// imageFailures are the kubelet's reasons for an image that it cannot use.
var imageFailures = []string{"ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull"}

// LacksImage reports whether the kubelet has failed to get a container's image.
func LacksImage(c corev1.ContainerStatus) bool {
	return c.State.Waiting != nil && slices.Contains(imageFailures, c.State.Waiting.Reason)
}
