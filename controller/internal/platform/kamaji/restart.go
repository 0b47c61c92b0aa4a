package kamaji

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Pod is the current state of an API server's Pod.
type Pod struct {
	UID   types.UID
	Ready bool
	// Scheduled means that the Pod has a node.
	Scheduled bool
	// Terminating is also true for a Pod that has ended.
	Terminating bool
	// InReplicaSet means that a ReplicaSet controls the Pod.
	InReplicaSet bool
}

// RestartStep is the result of AdvanceRestart: the state to save, and the Pod to evict or the reason to wait.
type RestartStep struct {
	Restart *Restart
	// Changed means that Restart differs from the saved state.
	Changed bool
	// Next is the namespace/name of the Pod to restart now, or empty.
	Next string
	// HandOver means that Next is to be handed over, and not evicted yet.
	HandOver bool
	// Waiting says what the restart waits for, or is empty.
	Waiting string
}

// AdvanceRestart compares the saved state with the current Pods. Pods restart one at a time, so it lists the Pods of at
// most one control plane. It does not modify its argument.
func AdvanceRestart(
	saved *Restart,
	listPods func(namespace, controlPlane string) ([]Pod, error),
	now time.Time,
) RestartStep {
	restart := *saved
	restart.Pods = slices.Clone(saved.Pods)
	step := RestartStep{Restart: &restart}

	if now.Sub(restart.StartedAt.Time) > RestartTimeout {
		for i := range restart.Pods {
			if unfinished(restart.Pods[i]) {
				step.setState(i, RestartFailed, now, fmt.Sprintf("not restarted within %s", RestartTimeout))
			}
		}
		return step
	}

	i := NextPod(&restart)
	if i < 0 {
		return step
	}
	pod := restart.Pods[i]
	current, err := listPods(pod.Namespace, pod.ControlPlane)
	if err != nil {
		// A failed read does not mean that the Pod is gone.
		step.Waiting = fmt.Sprintf("cannot read Pod %s: %v", pod.QualifiedName(), err)
		return step
	}

	if pod.State == RestartPending {
		step.advancePending(i, current, now)
	} else {
		step.advanceEvicted(i, current, now)
	}
	return step
}

// advancePending decides the next step for the Pod with index i, which has not been evicted yet.
func (s *RestartStep) advancePending(i int, current []Pod, now time.Time) {
	pod := s.Restart.Pods[i]
	recentlyRefused := pod.TriedAt != nil && now.Sub(pod.TriedAt.Time) < EvictionRetry
	switch {
	case podGone(current, pod.UID):
		s.setState(i, RestartEvicted, now, "")
		s.Restart.Pods[i].Handover = nil
	case pod.timedOut(now):
		s.giveUp(i, now, "its eviction was refused for "+PodRestartTimeout.String()+": "+pod.Message)
	case recentlyRefused:
		s.Waiting = fmt.Sprintf("Pod %s is not evicted yet: %s", pod.QualifiedName(), pod.Message)
	default:
		s.advanceRunning(i, current, now)
	}
}

// advanceEvicted decides the next step for the evicted Pod with index i. The Pod counts as restarted when its control
// plane has a ready replacement for every evicted Pod.
func (s *RestartStep) advanceEvicted(i int, current []Pod, now time.Time) {
	pod := s.Restart.Pods[i]
	switch {
	case countReadyReplacements(current, s.Restart, pod) >= countEvicted(s.Restart, pod):
		s.setState(i, RestartDone, now, "")
	case pod.timedOut(now):
		s.giveUp(i, now, fmt.Sprintf("its replacement is not ready after %s", PodRestartTimeout))
		s.Restart.Pods[i].ReplacementFailed = true
	default:
		s.Waiting = fmt.Sprintf("Pod %s is evicted; waiting until its replacement is ready", pod.QualifiedName())
	}
}

// QualifiedName returns the Pod's namespace/name.
func (p APIServerPod) QualifiedName() string { return p.Namespace + "/" + p.Name }

// timedOut reports whether the Pod has waited too long for its eviction or its replacement.
func (p APIServerPod) timedOut(now time.Time) bool {
	return p.Since != nil && now.Sub(p.Since.Time) > PodRestartTimeout
}

func sameControlPlane(a, b APIServerPod) bool {
	return a.Namespace == b.Namespace && a.ControlPlane == b.ControlPlane
}

func unfinished(p APIServerPod) bool {
	return p.State == RestartPending || p.State == RestartEvicted
}

// NextPod returns the index of the Pod that is being restarted, or else of the first pending one, or -1.
func NextPod(restart *Restart) int {
	first := -1
	for i, p := range restart.Pods {
		switch {
		case p.State == RestartEvicted:
			return i
		case p.State == RestartPending && first < 0:
			first = i
		}
	}
	return first
}

func (s *RestartStep) setState(i int, state RestartState, now time.Time, message string) {
	at := metav1.NewTime(now)
	p := &s.Restart.Pods[i]
	p.State = state
	p.Since = &at
	p.TriedAt = nil
	p.Message = message
	s.Changed = true
}

// giveUp fails a Pod and skips the rest of its control plane. If one replacement does not start, the other Pods must
// keep serving.
func (s *RestartStep) giveUp(i int, now time.Time, message string) {
	p := s.Restart.Pods[i]
	s.setState(i, RestartFailed, now, message)
	for j, other := range s.Restart.Pods {
		if sameControlPlane(other, p) && unfinished(other) {
			s.setState(j, RestartFailed, now, "not restarted after the failure of Pod "+p.Name)
		}
	}
}

// podGone reports whether a Pod is deleted or terminating.
func podGone(pods []Pod, uid types.UID) bool {
	i := slices.IndexFunc(pods, func(p Pod) bool { return p.UID == uid })
	return i < 0 || pods[i].Terminating
}

// countReadyReplacements counts the ready Pods of a control plane that were created after the restart began.
func countReadyReplacements(current []Pod, restart *Restart, of APIServerPod) int {
	count := 0
	for _, pod := range current {
		serving := pod.Ready && !pod.Terminating
		existedBefore := slices.ContainsFunc(restart.Pods, func(old APIServerPod) bool {
			return old.UID == pod.UID && sameControlPlane(old, of)
		})
		if serving && !existedBefore {
			count++
		}
	}
	return count
}

// countEvicted counts the Pods of a control plane that have been evicted so far.
func countEvicted(restart *Restart, of APIServerPod) int {
	count := 0
	for _, pod := range restart.Pods {
		wasEvicted := pod.State == RestartEvicted || pod.State == RestartDone
		if wasEvicted && sameControlPlane(pod, of) {
			count++
		}
	}
	return count
}

const (
	// EvictionRetry is the interval between evictions that a PodDisruptionBudget refuses.
	EvictionRetry = 5 * time.Second
	// PodRestartTimeout applies separately to a Pod's eviction and to the readiness of its replacement.
	PodRestartTimeout = 3 * time.Minute
	// RestartTimeout bounds the restart of all Pods.
	RestartTimeout = time.Hour
)

// Restart is the progress of restarting the tenant API server Pods that existed when the restored cluster became
// healthy. It is stored in the checkpoint.
type Restart struct {
	StartedAt metav1.Time    `json:"startedAt"`
	Pods      []APIServerPod `json:"pods,omitempty"`
	// Omitted counts the Pods beyond the limit, which are not restarted.
	Omitted int `json:"leftOut,omitempty"`
	// Errors names the control planes whose Pods could not be listed.
	Errors []string `json:"trouble,omitempty"`
}

// RestartState is the progress of one Pod's restart.
type RestartState string

// States of a Pod's restart.
const (
	RestartPending RestartState = ""
	RestartEvicted RestartState = "Evicted"   // its replacement is not ready yet
	RestartDone    RestartState = "Restarted" // a replacement is ready
	RestartFailed  RestartState = "Failed"
)

// APIServerPod is one Pod of a tenant API server.
type APIServerPod struct {
	Namespace    string    `json:"namespace"`
	ControlPlane string    `json:"controlPlane"` // name of the TenantControlPlane and of its Deployment
	Name         string    `json:"name"`
	UID          types.UID `json:"uid"`

	State RestartState `json:"state,omitempty"`
	// Since is when the state was reached, or when the eviction was first refused.
	Since *metav1.Time `json:"since,omitempty"`
	// TriedAt is when the eviction was last refused.
	TriedAt *metav1.Time `json:"triedAt,omitempty"`
	Message string       `json:"message,omitempty"`
	// ReplacementFailed means that the Pod was evicted, and that its replacement did not become ready in time.
	ReplacementFailed bool `json:"replacementFailed,omitempty"`

	// Handover is set while the Deployment may be the Pod's controller.
	Handover *Handover `json:"handover,omitempty"`
	// EvictFirst means that a handover has failed, so that the Pod is evicted before its replacement starts.
	EvictFirst bool `json:"evictFirst,omitempty"`
}
