package kamaji

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Pod is a Pod of an API server as it is now.
type Pod struct {
	UID   types.UID
	Ready bool
	Going bool
}

// Step is what the Pods show: the list as it should be recorded, and what comes next.
type Step struct {
	Consumers *Consumers
	Changed   bool
	Next      string
	Waiting   string
}

// Advance compares the recorded list with the Pods that are there. One Pod at a time is under way, so it looks at one control plane at most. It is pure but for
// look, and leaves the recorded list as it is.
func Advance(recorded *Consumers, look func(namespace, plane string) ([]Pod, error), now time.Time) Step {
	c := *recorded
	c.Pods = slices.Clone(recorded.Pods)
	s := Step{Consumers: &c}
	if now.Sub(c.StartedAt.Time) > ConsumersLimit {
		for i := range c.Pods {
			if unfinished(c.Pods[i]) {
				s.set(i, ConsumerFailed, now, fmt.Sprintf("not restarted within %s", ConsumersLimit))
			}
		}
		return s
	}
	i := NextConsumer(&c)
	if i < 0 {
		return s
	}
	p := c.Pods[i]
	name := p.Namespace + "/" + p.Name
	pods, err := look(p.Namespace, p.ControlPlane)
	if err != nil { // that nobody answers does not make a Pod gone
		s.Waiting = fmt.Sprintf("cannot look at Pod %s: %v", name, err)
		return s
	}
	switch late := p.Since != nil && now.Sub(p.Since.Time) > ConsumerPatience; {
	case p.State == ConsumerPending && podGone(pods, p.UID):
		s.set(i, ConsumerEvicted, now, "")
	case p.State == ConsumerPending && late:
		s.giveUp(i, now, "its eviction was refused for "+ConsumerPatience.String()+": "+p.Message)
	case p.State == ConsumerPending && p.TriedAt != nil && now.Sub(p.TriedAt.Time) < EvictionRetry:
		s.Waiting = fmt.Sprintf("Pod %s is not evicted yet: %s", name, p.Message)
	case p.State == ConsumerPending:
		s.Next = name
	case newReady(pods, &c, p) >= replaced(&c, p):
		s.set(i, ConsumerRestarted, now, "")
	case late:
		s.giveUp(i, now, fmt.Sprintf("its replacement is not ready after %s", ConsumerPatience))
	default:
		s.Waiting = fmt.Sprintf("Pod %s is evicted; waiting until its replacement is ready", name)
	}
	return s
}

func unfinished(p ConsumerPod) bool {
	return p.State == ConsumerPending || p.State == ConsumerEvicted
}

// NextConsumer is the Pod whose turn it is: the one that is under way, else the first that is not begun; -1 when none is left.
func NextConsumer(c *Consumers) int {
	first := -1
	for i, p := range c.Pods {
		switch {
		case p.State == ConsumerEvicted:
			return i
		case p.State == ConsumerPending && first < 0:
			first = i
		}
	}
	return first
}

func (s *Step) set(i int, state ConsumerState, now time.Time, message string) {
	at := metav1.NewTime(now)
	p := &s.Consumers.Pods[i]
	p.State, p.Since, p.TriedAt, p.Message = state, &at, nil, message
	s.Changed = true
}

// giveUp leaves the rest of a control plane alone: where one replacement does not come up, the others must go on serving.
func (s *Step) giveUp(i int, now time.Time, message string) {
	p := s.Consumers.Pods[i]
	s.set(i, ConsumerFailed, now, message)
	for j, other := range s.Consumers.Pods {
		if other.Namespace == p.Namespace && other.ControlPlane == p.ControlPlane && unfinished(other) {
			s.set(j, ConsumerFailed, now, "left alone after the failure of Pod "+p.Name)
		}
	}
}

// podGone tells that a Pod is not there any more, or about to end.
func podGone(pods []Pod, uid types.UID) bool {
	i := slices.IndexFunc(pods, func(p Pod) bool { return p.UID == uid })
	return i < 0 || pods[i].Going
}

// newReady counts the ready Pods of a control plane that were not there at the beginning.
func newReady(pods []Pod, c *Consumers, of ConsumerPod) int {
	n := 0
	for _, p := range pods {
		old := slices.ContainsFunc(c.Pods, func(o ConsumerPod) bool {
			return o.UID == p.UID && o.Namespace == of.Namespace && o.ControlPlane == of.ControlPlane
		})
		if p.Ready && !p.Going && !old {
			n++
		}
	}
	return n
}

// replaced counts the Pods of a control plane that need a replacement by now.
func replaced(c *Consumers, of ConsumerPod) int {
	n := 0
	for _, p := range c.Pods {
		if p.Namespace == of.Namespace && p.ControlPlane == of.ControlPlane && (p.State == ConsumerEvicted || p.State == ConsumerRestarted) {
			n++
		}
	}
	return n
}

const (
	// EvictionRetry is the time between two requests that a PodDisruptionBudget refuses.
	EvictionRetry = 5 * time.Second
	// ConsumerPatience is how long one Pod may take: its eviction may be refused, or its replacement stay unready, for that long each.
	ConsumerPatience = 3 * time.Minute
	// ConsumersLimit ends the restart as a whole.
	ConsumersLimit = time.Hour
)
