// Package pods explains why a Pod cannot be scheduled, does not run or does not terminate. It also stops Pods quickly.
package pods

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// SlowStart is how long a Pod may take to be created, and then to start its first container, before the delay is
// reported.
const SlowStart = time.Minute

// Diagnose returns a one-line explanation of why a Pod is not working, from the scheduler, the kubelet or the first
// failing container. It is empty if there is none. If the first container is slow to start, only Events show why.
// Diagnose reads no Events, so it detects that case by the elapsed time.
func Diagnose(pod *corev1.Pod, now time.Time) string {
	scheduledLongAgo := false
	for _, c := range pod.Status.Conditions {
		if c.Type != corev1.PodScheduled {
			continue
		}
		if c.Status == corev1.ConditionFalse && c.Message != "" {
			return c.Message
		}
		if c.Status == corev1.ConditionTrue && now.Sub(c.LastTransitionTime.Time) > SlowStart {
			scheduledLongAgo = true
		}
	}
	if pod.Status.Reason != "" { // a Pod-level failure, such as an eviction
		return strings.TrimSpace(pod.Status.Reason + " " + pod.Status.Message)
	}

	started := false
	for _, c := range containerStatuses(pod) {
		if problem := diagnoseContainer(&c, now); problem != "" {
			return fmt.Sprintf("container %s: %s", c.Name, problem)
		}
		if c.State.Waiting == nil {
			started = true
		}
	}
	if scheduledLongAgo && !started {
		return fmt.Sprintf("node %s has not started it for a minute: "+
			"a Secret, its volume or the image may be missing; kubectl describe pod shows which", pod.Spec.NodeName)
	}
	return ""
}

// containerStatuses returns the statuses of a Pod's init containers, followed by those of its other containers.
func containerStatuses(pod *corev1.Pod) []corev1.ContainerStatus {
	return slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
}

// LastFailure returns the termination that explains why a container is not ready, or nil. The container may just have
// started again.
func LastFailure(c *corev1.ContainerStatus, now time.Time) *corev1.ContainerStateTerminated {
	running := c.State.Running
	runsSteadily := running != nil && !running.StartedAt.IsZero() && now.Sub(running.StartedAt.Time) > SlowStart
	if runsSteadily || c.Ready {
		return nil // an earlier exit does not explain its current state
	}

	for _, t := range []*corev1.ContainerStateTerminated{c.State.Terminated, c.LastTerminationState.Terminated} {
		if t != nil && t.ExitCode != 0 {
			return t
		}
	}
	return nil
}

// WithoutPastExits returns a copy of a Pod without the exits after which the container has been ready. Such an exit
// does not explain why the container is unready now. An OOM kill is kept, because it is likely to happen again.
func WithoutPastExits(pod *corev1.Pod) *corev1.Pod {
	var readinessChanged time.Time
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.ContainersReady {
			readinessChanged = c.LastTransitionTime.Time
		}
	}

	pod = pod.DeepCopy()
	for i := range pod.Status.ContainerStatuses {
		c := &pod.Status.ContainerStatuses[i]
		exit := c.LastTerminationState.Terminated
		wasReadyInThisRun := c.State.Running != nil && readinessChanged.After(c.State.Running.StartedAt.Time)
		if wasReadyInThisRun && exit != nil && exit.Reason != "OOMKilled" {
			c.LastTerminationState.Terminated = nil
		}
	}
	return pod
}

// diagnoseContainer explains why a container has failed or does not start. It is empty if nothing is known.
func diagnoseContainer(c *corev1.ContainerStatus, now time.Time) string {
	if t := LastFailure(c, now); t != nil {
		summary := fmt.Sprintf("exit code %d", t.ExitCode)
		if t.Reason != "" && t.Reason != "Error" { // such as OOMKilled, which the container cannot report itself
			summary += " " + t.Reason
		}
		return strings.TrimSpace(summary + " " + strings.TrimSpace(t.Message))
	}

	waiting := c.State.Waiting
	if waiting == nil {
		return ""
	}
	startsNormally := waiting.Reason == "PodInitializing" || waiting.Reason == "ContainerCreating"
	if startsNormally {
		return ""
	}
	return strings.TrimSpace(waiting.Reason + " " + waiting.Message)
}

// LogsCommand returns the command that shows the log of a failed container. It considers only containers that left no
// termination message, such as the restore container. It is empty if there is no such container.
func LogsCommand(pod *corev1.Pod) string {
	for _, c := range containerStatuses(pod) {
		exit := c.State.Terminated
		if exit == nil {
			exit = c.LastTerminationState.Terminated
		}
		failed := exit != nil && exit.ExitCode != 0
		if !failed || c.Ready {
			continue
		}
		explained := exit.Reason == "OOMKilled" || strings.TrimSpace(exit.Message) != ""
		if explained {
			continue
		}

		previous := ""
		if c.State.Running != nil {
			previous = " --previous"
		}
		return fmt.Sprintf("kubectl -n %s logs %s -c %s%s", pod.Namespace, pod.Name, c.Name, previous)
	}
	return ""
}

// LingeringSidecar returns a container that is still running after the worker container has succeeded, and the time of
// that success. Such a container keeps the Pod from completing.
func LingeringSidecar(pod *corev1.Pod, worker string) (sidecar string, since time.Time) {
	for _, c := range pod.Status.ContainerStatuses {
		ended := c.State.Terminated
		succeeded := ended != nil && ended.ExitCode == 0
		switch {
		case c.State.Running != nil:
			sidecar = c.Name
		case c.Name == worker && succeeded:
			since = ended.FinishedAt.Time
		}
	}
	if since.IsZero() {
		return "", since
	}
	return sidecar, since
}
