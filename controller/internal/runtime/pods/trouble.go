// Package pods reads what Pods complain about.
package pods

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// SlowStart is how long a Pod may take to be made, and then to start its first container, before that is worth a word.
const SlowStart = time.Minute

// Trouble says in one line why a Pod does not do its work: the scheduler's words, the kubelet's, or those of the first container that failed or cannot start.
// It is empty where nobody complains. What a node waits for before it starts the first container stands in events alone, so that is told by the time it takes.
func Trouble(pod *corev1.Pod, now time.Time) string {
	late := false
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse && c.Message != "" {
			return c.Message
		}
		late = late || (c.Type == corev1.PodScheduled && c.Status == corev1.ConditionTrue && now.Sub(c.LastTransitionTime.Time) > SlowStart)
	}
	if pod.Status.Reason != "" { // the whole Pod, as one that was evicted
		return strings.TrimSpace(pod.Status.Reason + " " + pod.Status.Message)
	}
	begun := false
	for _, statuses := range [][]corev1.ContainerStatus{pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses} {
		for i := range statuses {
			if trouble := ofContainer(&statuses[i], now); trouble != "" {
				return fmt.Sprintf("container %s: %s", statuses[i].Name, trouble)
			}
			begun = begun || statuses[i].State.Waiting == nil
		}
	}
	if late && !begun {
		return fmt.Sprintf("node %s has not started it for a minute: a Secret, its volume or the image may be missing; kubectl describe pod says which", pod.Spec.NodeName)
	}
	return ""
}

func ofContainer(c *corev1.ContainerStatus, now time.Time) string {
	if r := c.State.Running; r != nil && !r.StartedAt.IsZero() && now.Sub(r.StartedAt.Time) > SlowStart {
		return "" // an earlier exit does not explain its current state
	}
	for _, t := range []*corev1.ContainerStateTerminated{c.State.Terminated, c.LastTerminationState.Terminated} {
		if t == nil || t.ExitCode == 0 || c.Ready {
			continue
		}
		said := fmt.Sprintf("exit code %d", t.ExitCode)
		if t.Reason != "" && t.Reason != "Error" { // such as OOMKilled, which the container itself cannot tell
			said += " " + t.Reason
		}
		return strings.TrimSpace(said + " " + strings.TrimSpace(t.Message))
	}
	if waiting := c.State.Waiting; waiting != nil && waiting.Reason != "PodInitializing" && waiting.Reason != "ContainerCreating" {
		return strings.TrimSpace(waiting.Reason + " " + waiting.Message)
	}
	return ""
}

// Log is the command that shows why a container has failed which left no word in its status, such as the one that restores a member's data. It is empty where none did.
func Log(pod *corev1.Pod) string {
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

// Outlives names a container that runs on although the one with the Pod's work has ended well, and since when. A Pod that has to end waits for it.
func Outlives(pod *corev1.Pod, worker string) (sidecar string, since time.Time) {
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
