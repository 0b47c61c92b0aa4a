package kamaji

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// ReplacementCreationTimeout is how long a ReplicaSet may take to replace a Pod that was handed over.
	ReplacementCreationTimeout = 15 * time.Second
	// ReplacementSchedulingTimeout is how long the eviction of such a Pod waits for its replacement to get a node, while the
	// Pod is not ready. It serves no client then, and may occupy the place that its replacement needs.
	ReplacementSchedulingTimeout = 15 * time.Second
	// ReplacementReadyTimeout is how long the eviction waits for the replacement to become ready.
	ReplacementReadyTimeout = time.Minute
)

// Handover is the intent to make the Deployment the controller of a control plane's only Pod. The ReplicaSet then
// starts a replacement while that Pod still serves. A rollout cannot do that, because Kamaji reverts the Pod template.
//
// Scaling does not stop such a Pod. So the intent stays until the Pod is evicted or handed back.
type Handover struct {
	At metav1.Time `json:"at"`
	// ReplicaSet is the Pod's previous controller.
	ReplicaSet metav1.OwnerReference `json:"replicaSet"`
}

// HandedOver returns the Pod that has a Handover, or nil. There is at most one.
func (r *Restart) HandedOver() *APIServerPod {
	for i := range r.Pods {
		if r.Pods[i].Handover != nil {
			return &r.Pods[i]
		}
	}
	return nil
}

// advanceRunning decides whether the Pod with index i is handed over, waits for its replacement, or is evicted.
func (s *RestartStep) advanceRunning(i int, current []Pod, now time.Time) {
	pod := &s.Restart.Pods[i]
	self := current[slices.IndexFunc(current, func(p Pod) bool { return p.UID == pod.UID })]
	isOther := func(p Pod) bool { return p.UID != pod.UID && !p.Terminating }
	alone := !slices.ContainsFunc(current, isOther)

	if pod.Handover == nil || self.InReplicaSet {
		s.Next = pod.QualifiedName()
		// A Pod that is not ready after the outage of etcd usually returns sooner than a new one starts.
		s.HandOver = alone && self.InReplicaSet && !pod.EvictFirst
		return
	}

	waited := now.Sub(pod.Handover.At.Time)
	replacementHasNode := slices.ContainsFunc(current, func(p Pod) bool { return isOther(p) && p.Scheduled })
	mayBlockReplacement := !self.Ready && !replacementHasNode && waited >= ReplacementSchedulingTimeout
	switch {
	case alone && waited >= ReplacementCreationTimeout:
		// A ReplicaSet that a quota refuses backs off for minutes, and only the deletion of its own Pods wakes it. So
		// it gets this Pod back before the eviction.
		pod.EvictFirst = true
		s.Changed = true
	case countReadyReplacements(current, s.Restart, *pod) > 0, mayBlockReplacement, waited >= ReplacementReadyTimeout:
		s.Next = pod.QualifiedName()
	default:
		s.Waiting = fmt.Sprintf("Pod %s is not evicted yet: waiting until its replacement is ready", pod.QualifiedName())
	}
}
