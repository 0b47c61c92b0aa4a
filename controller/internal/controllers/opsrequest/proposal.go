package opsrequest

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// restartOverhead estimates the time for the old Pod to terminate and for the member to rejoin its peers.
const restartOverhead = 10 * time.Second

func propose(s Observed) Decision {
	reason, message := opsv1alpha1.ReasonProposed, s.Proposal
	switch {
	case s.Refused != nil:
		reason, message = s.Refused.Reason, "this request would be denied now: "+s.Refused.Message
	case s.Withheld != nil:
		reason, message = s.Withheld.Reason, s.Withheld.Message+". It "+message
	case s.Blocked != nil:
		message = "this would have to wait: " + s.Blocked.Message + ". It " + message
	}
	return inPhase(opsv1alpha1.Proposed, decide.Wait(recheckProposal, reason, "%s", message))
}

// proposal describes what the request will do once it is approved: to which members, in which order, and for how long.
func (rc *reconcileContext) proposal() string {
	if rc.hooks.Propose != nil {
		return rc.hooks.Propose(&rc.Context)
	}
	var names []string
	var duration time.Duration
	for _, m := range rc.state.order() {
		names = append(names, m.Name)
		duration += restartOverhead + startupTime(rc.Member(m.Name).Pod)
	}
	effect := fmt.Sprintf("restarts these members, one by one: %s; about %s", strings.Join(names, ", "), duration.Round(time.Second))
	if rc.state.Online {
		effect = "restarts no members"
	}
	if rc.hooks.NeedsRestart != nil {
		effect += ", unless a file system only grows when it is mounted again"
	}
	return fmt.Sprintf("would roll out %s, which %s. Approve with: kubectl -n %s annotate etcdops %s %s=true",
		cmp.Or(rc.state.Desired, "the committed change"), effect, rc.Request.Namespace, rc.Request.Name, opsv1alpha1.AnnotationApproved)
}

// startupTime returns how long the Pod took to start its container.
func startupTime(pod *corev1.Pod) time.Duration {
	if pod == nil {
		return 0
	}
	for _, c := range pod.Status.ContainerStatuses {
		if c.State.Running != nil && c.RestartCount == 0 {
			return max(0, c.State.Running.StartedAt.Sub(pod.CreationTimestamp.Time))
		}
	}
	return 0
}
