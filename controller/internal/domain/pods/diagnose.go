// Package pods explains why a Pod cannot be scheduled, does not run or does not terminate.
package pods

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// SlowStart is how long a Pod may take to be created, and then to start its first container, before the delay is reported.
const SlowStart = time.Minute

// Diagnose returns a one-line explanation of why a Pod is not working, from the scheduler, the kubelet or the first failing container.
// It is empty if there is none. What delays the first container appears only in events, so that case is detected by elapsed time.
func Diagnose(pod *corev1.Pod, now time.Time) string {
	late := false
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse && c.Message != "" {
			return c.Message
		}
		late = late || (c.Type == corev1.PodScheduled && c.Status == corev1.ConditionTrue && now.Sub(c.LastTransitionTime.Time) > SlowStart)
	}
	if pod.Status.Reason != "" { // a Pod-level failure, such as an eviction
		return strings.TrimSpace(pod.Status.Reason + " " + pod.Status.Message)
	}
	started := false
	for _, statuses := range [][]corev1.ContainerStatus{pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses} {
		for i := range statuses {
			if problem := diagnoseContainer(&statuses[i], now); problem != "" {
				return fmt.Sprintf("container %s: %s", statuses[i].Name, problem)
			}
			started = started || statuses[i].State.Waiting == nil
		}
	}
	if late && !started {
		return fmt.Sprintf("node %s has not started it for a minute: a Secret, its volume or the image may be missing; "+
			"kubectl describe pod shows which", pod.Spec.NodeName)
	}
	return ""
}

func diagnoseContainer(c *corev1.ContainerStatus, now time.Time) string {
	if r := c.State.Running; r != nil && !r.StartedAt.IsZero() && now.Sub(r.StartedAt.Time) > SlowStart {
		return "" // an earlier exit does not explain its current state
	}
	for _, t := range []*corev1.ContainerStateTerminated{c.State.Terminated, c.LastTerminationState.Terminated} {
		if t == nil || t.ExitCode == 0 || c.Ready {
			continue
		}
		summary := fmt.Sprintf("exit code %d", t.ExitCode)
		if t.Reason != "" && t.Reason != "Error" { // such as OOMKilled, which the container cannot report itself
			summary += " " + t.Reason
		}
		return strings.TrimSpace(summary + " " + strings.TrimSpace(t.Message))
	}
	if waiting := c.State.Waiting; waiting != nil && waiting.Reason != "PodInitializing" && waiting.Reason != "ContainerCreating" {
		return strings.TrimSpace(waiting.Reason + " " + waiting.Message)
	}
	return ""
}

// LogsCommand returns the command that shows the log of a container that failed without a termination message, as the restore container
// does. It is empty if there is no such container.
func LogsCommand(pod *corev1.Pod) string {
	for _, c := range append(slices.Clone(pod.Status.InitContainerStatuses), pod.Status.ContainerStatuses...) {
		t, previous := c.State.Terminated, ""
		if t == nil {
			t = c.LastTerminationState.Terminated
		}
		if c.State.Running != nil {
			previous = " --previous"
		}
		if t != nil && t.ExitCode != 0 && t.Reason != "OOMKilled" && !c.Ready && strings.TrimSpace(t.Message) == "" {
			return fmt.Sprintf("kubectl -n %s logs %s -c %s%s", pod.Namespace, pod.Name, c.Name, previous)
		}
	}
	return ""
}

// LingeringSidecar returns a container that is still running after the worker container has succeeded, and the time of that success.
// Such a container keeps the Pod from completing.
func LingeringSidecar(pod *corev1.Pod, worker string) (sidecar string, since time.Time) {
	for _, c := range pod.Status.ContainerStatuses {
		switch ended := c.State.Terminated; {
		case c.State.Running != nil:
			sidecar = c.Name
		case c.Name == worker && ended != nil && ended.ExitCode == 0:
			since = ended.FinishedAt.Time
		}
	}
	if since.IsZero() {
		return "", since
	}
	return sidecar, since
}
