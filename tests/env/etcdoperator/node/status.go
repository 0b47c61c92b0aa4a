package node

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

type condition struct {
	status corev1.ConditionStatus
	at     metav1.Time
}

func waitingStatus(c corev1.Container, reason string) corev1.ContainerStatus {
	return corev1.ContainerStatus{
		Name:    c.Name,
		Image:   c.Image,
		Started: new(false),
		State:   corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}},
	}
}

// publish writes the Pod's status. The patch includes the UID, so it fails for another Pod with the same name.
func (r *runner) publish(ctx context.Context) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	return r.patchStatus(ctx, r.snapshot())
}

func (r *runner) patchStatus(ctx context.Context, status corev1.PodStatus) error {
	body, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": r.pod.UID}, "status": status})
	if err != nil {
		return err
	}
	target := &corev1.Pod{Namespace: r.key.Namespace, Name: r.key.Name}
	return r.client.Status().Patch(ctx, target, client.RawPatch(types.MergePatchType, body))
}

func (r *runner) snapshot() corev1.PodStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	initialized := true
	ready := len(r.mains) > 0
	running := false
	for _, s := range r.inits {
		initialized = initialized && s.State.Terminated != nil && s.State.Terminated.ExitCode == 0
	}

	for _, s := range r.mains {
		ready = ready && s.Ready
		hasStarted := s.State.Running != nil || s.RestartCount > 0 || s.State.Terminated != nil
		running = running || hasStarted
	}
	status := corev1.PodStatus{
		Phase:  corev1.PodPending,
		HostIP: "127.0.0.1",
		PodIP:  "127.0.0.1",
		// cloned, because they keep changing during the write
		InitContainerStatuses: slices.Clone(r.inits),
		ContainerStatuses:     slices.Clone(r.mains),
	}

	reason := "ContainersNotReady"
	switch {
	case r.finished:
		status.Phase = corev1.PodSucceeded
		reason = "PodCompleted"
		for _, s := range append(r.mains[:len(r.mains):len(r.mains)], r.inits...) {
			if t := s.State.Terminated; t != nil && t.ExitCode != 0 {
				status.Phase = corev1.PodFailed
				reason = "PodFailed"
			}
		}
	case running:
		status.Phase = corev1.PodRunning
	}
	if ready {
		reason = ""
	}
	status.Conditions = []corev1.PodCondition{
		r.condition("PodReadyToStartContainers", r.mounted && !r.finished, ""),
		r.condition(corev1.PodInitialized, initialized, unless(initialized, "ContainersNotInitialized")),
		r.condition(corev1.PodReady, ready, reason),
		r.condition(corev1.ContainersReady, ready, reason),
		r.condition(corev1.PodScheduled, true, ""),
	}
	if r.finished && r.shutdownPhase != "" {
		status.Phase = r.shutdownPhase
		status.Reason = "Terminated"
		status.Message = "Pod was terminated in response to imminent node shutdown."
		status.Conditions = append(status.Conditions,
			r.condition(corev1.DisruptionTarget, true, corev1.PodReasonTerminationByKubelet))
	}
	return status
}

func unless(ok bool, reason string) string {
	if ok {
		return ""
	}
	return reason
}

func (r *runner) condition(kind corev1.PodConditionType, ok bool, reason string) corev1.PodCondition {
	status := corev1.ConditionFalse
	if ok {
		status = corev1.ConditionTrue
	}
	if r.since[string(kind)].status != status {
		r.since[string(kind)] = condition{status, metav1.Now()}
	}
	return corev1.PodCondition{Type: kind, Status: status, Reason: reason, LastTransitionTime: r.since[string(kind)].at}
}

func (r *runner) started(status *corev1.ContainerStatus) {
	r.change(func() {
		status.Started = new(true)
		status.State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Now()}}
	})
}

func (r *runner) ready(status *corev1.ContainerStatus, ready bool) {
	r.change(func() { status.Ready = ready })
}

// ended records a container's exit. If final is true, the Pod has finished too.
func (r *runner) ended(status *corev1.ContainerStatus, startedAt time.Time, code int32, final bool) {
	r.change(func() {
		reason := "Completed"
		if code != 0 {
			reason = "Error"
		}
		status.Ready = code == 0 && r.isInit(status)
		status.Started = new(false)
		status.State = corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
			ExitCode:   code,
			Reason:     reason,
			StartedAt:  metav1.NewTime(startedAt),
			FinishedAt: metav1.Now(),
			Message:    r.terminationMessage(status.Name),
		}}
		r.finished = final
	})
}

func (r *runner) isInit(status *corev1.ContainerStatus) bool {
	for i := range r.inits {
		if &r.inits[i] == status {
			return true
		}
	}
	return false
}

// endStates reports all running containers as terminated: Completed, or Error if the Pod is to end in phase Failed.
func (r *runner) endStates() {
	r.change(func() {
		for i := range r.mains {
			if s := &r.mains[i]; s.State.Running != nil {
				s.Ready = false
				s.Started = new(false)
				s.State = corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
					Reason:     "Completed",
					StartedAt:  s.State.Running.StartedAt,
					FinishedAt: metav1.Now(),
				}}
				if r.shutdownPhase == corev1.PodFailed {
					s.State.Terminated.Reason = "Error"
					s.State.Terminated.ExitCode = 137
				}
			}
		}
		r.finished = true
	})
}
