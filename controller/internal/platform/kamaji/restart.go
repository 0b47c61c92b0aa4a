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
	UID         types.UID
	Ready       bool
	Terminating bool
}

// RestartStep is the result of AdvanceRestart: the state to save, and the Pod to evict or the reason to wait.
type RestartStep struct {
	Restart *Restart
	Changed bool
	Next    string
	Waiting string
}

// AdvanceRestart compares the saved state with the current Pods. Pods restart one at a time, so it lists the Pods of at most one
// control plane. It does not modify its argument.
func AdvanceRestart(saved *Restart, listPods func(namespace, controlPlane string) ([]Pod, error), now time.Time) RestartStep {
	c := *saved
	c.Pods = slices.Clone(saved.Pods)
	s := RestartStep{Restart: &c}
	if now.Sub(c.StartedAt.Time) > RestartTimeout {
		for i := range c.Pods {
			if unfinished(c.Pods[i]) {
				s.setState(i, RestartFailed, now, fmt.Sprintf("not restarted within %s", RestartTimeout))
			}
		}
		return s
	}
	i := NextPod(&c)
	if i < 0 {
		return s
	}
	p := c.Pods[i]
	name := p.Namespace + "/" + p.Name
	pods, err := listPods(p.Namespace, p.ControlPlane)
	if err != nil { // a failed read does not mean that the Pod is gone
		s.Waiting = fmt.Sprintf("cannot read Pod %s: %v", name, err)
		return s
	}
	switch timedOut := p.Since != nil && now.Sub(p.Since.Time) > PodRestartTimeout; {
	case p.State == RestartPending && podGone(pods, p.UID):
		s.setState(i, RestartEvicted, now, "")
	case p.State == RestartPending && timedOut:
		s.giveUp(i, now, "its eviction was refused for "+PodRestartTimeout.String()+": "+p.Message)
	case p.State == RestartPending && p.TriedAt != nil && now.Sub(p.TriedAt.Time) < EvictionRetry:
		s.Waiting = fmt.Sprintf("Pod %s is not evicted yet: %s", name, p.Message)
	case p.State == RestartPending:
		s.Next = name
	case newReady(pods, &c, p) >= evicted(&c, p):
		s.setState(i, RestartDone, now, "")
	case timedOut:
		s.giveUp(i, now, fmt.Sprintf("its replacement is not ready after %s", PodRestartTimeout))
		c.Pods[i].ReplacementFailed = true
	default:
		s.Waiting = fmt.Sprintf("Pod %s is evicted; waiting until its replacement is ready", name)
	}
	return s
}

func unfinished(p APIServerPod) bool {
	return p.State == RestartPending || p.State == RestartEvicted
}

// NextPod returns the index of the Pod that is being restarted, or else of the first pending one, or -1.
func NextPod(c *Restart) int {
	first := -1
	for i, p := range c.Pods {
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
	p.State, p.Since, p.TriedAt, p.Message = state, &at, nil, message
	s.Changed = true
}

// giveUp fails a Pod and skips the rest of its control plane. If one replacement does not start, the other Pods must keep serving.
func (s *RestartStep) giveUp(i int, now time.Time, message string) {
	p := s.Restart.Pods[i]
	s.setState(i, RestartFailed, now, message)
	for j, other := range s.Restart.Pods {
		if other.Namespace == p.Namespace && other.ControlPlane == p.ControlPlane && unfinished(other) {
			s.setState(j, RestartFailed, now, "not restarted after the failure of Pod "+p.Name)
		}
	}
}

// podGone reports whether a Pod is deleted or terminating.
func podGone(pods []Pod, uid types.UID) bool {
	i := slices.IndexFunc(pods, func(p Pod) bool { return p.UID == uid })
	return i < 0 || pods[i].Terminating
}

// newReady counts the ready Pods of a control plane that were created after the restart began.
func newReady(pods []Pod, c *Restart, of APIServerPod) int {
	n := 0
	for _, p := range pods {
		old := slices.ContainsFunc(c.Pods, func(o APIServerPod) bool {
			return o.UID == p.UID && o.Namespace == of.Namespace && o.ControlPlane == of.ControlPlane
		})
		if p.Ready && !p.Terminating && !old {
			n++
		}
	}
	return n
}

// evicted counts the Pods of a control plane that have been evicted so far.
func evicted(c *Restart, of APIServerPod) int {
	n := 0
	for _, p := range c.Pods {
		if p.Namespace == of.Namespace && p.ControlPlane == of.ControlPlane && (p.State == RestartEvicted || p.State == RestartDone) {
			n++
		}
	}
	return n
}

const (
	// EvictionRetry is the interval between evictions that a PodDisruptionBudget refuses.
	EvictionRetry = 5 * time.Second
	// PodRestartTimeout applies separately to a Pod's eviction and to the readiness of its replacement.
	PodRestartTimeout = 3 * time.Minute
	// RestartTimeout bounds the restart of all Pods.
	RestartTimeout = time.Hour
)

// Restart is the progress of restarting the tenant API server Pods that existed when the restored cluster became healthy. It is
// stored in the checkpoint.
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
}
