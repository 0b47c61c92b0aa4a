package opsrequest

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// restartOverhead estimates the time for the old Pod to terminate and for the member to rejoin its peers.
const restartOverhead = 10 * time.Second

func propose(s Observed) Decision {
	reason, p := opsv1alpha1.ReasonProposed, *s.Proposal
	switch {
	case s.Refused != nil:
		reason, p = s.Refused.Reason, handler.Proposal{}
		p.Summary = "this request would be denied now: " + s.Refused.Message
	case s.Withheld != nil:
		reason, p.Summary = s.Withheld.Reason, s.Withheld.Message+". It "+p.Summary
	case s.Blocked != nil:
		p.Summary = "this would have to wait: " + s.Blocked.Message + ". It " + p.Summary
	}
	d := decide.Wait(recheckProposal, reason, "%s%s", p.Summary, p.Approval)
	p.Summary = status.Truncate(p.Summary)
	return inPhase(opsv1alpha1.Proposed, d.With(effects{proposal: &p.Proposal}))
}

// proposal describes what the request will do once it is approved: to which members, in which order, and for how long.
func (rc *reconcileContext) proposal() (p handler.Proposal) {
	if rc.handler.Propose != nil {
		return rc.handler.Propose(&rc.Context)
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
	if rc.handler.NeedsRestart != nil {
		effect += ", unless a file system only grows when it is mounted again"
	}
	p.Summary = fmt.Sprintf("would roll out %s, which %s", cmp.Or(rc.state.Desired, "the committed change"), effect)
	p.Approval = fmt.Sprintf(". Approve with: kubectl -n %s annotate etcdops %s %s=true",
		rc.Request.Namespace, rc.Request.Name, opsv1alpha1.AnnotationApproved)
	return p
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
