package pods

import (
	"time"

	corev1 "k8s.io/api/core/v1"
)

// RunningSince returns when a container of a Pod started. It returns false if the container does not run.
func RunningSince(pod *corev1.Pod, container string) (started time.Time, running bool) {
	if Ended(pod) {
		return time.Time{}, false
	}
	for _, status := range pod.Status.ContainerStatuses {
		if status.Name == container && status.State.Running != nil {
			return status.State.Running.StartedAt.Time, true
		}
	}
	return time.Time{}, false
}

// Serving reports whether a Pod passes its readiness probes, and is not being deleted.
func Serving(pod *corev1.Pod) bool {
	if !pod.DeletionTimestamp.IsZero() {
		return false
	}
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}
