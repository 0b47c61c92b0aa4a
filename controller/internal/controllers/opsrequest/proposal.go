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

// propose waits for approval. Its message says what the request would do, and what stands in its way.
func propose(s Observed) Decision {
	reason := opsv1alpha1.ReasonProposed
	proposal := *s.Proposal
	switch {
	case s.Refused != nil:
		reason = s.Refused.Reason
		// The command for the approval is dropped too, because an approval would not help.
		proposal = handler.Proposal{
			Summary: "this request would be denied now: " + s.Refused.Message}
	case s.Withheld != nil:
		reason = s.Withheld.Reason
		proposal.Summary = s.Withheld.Message + ". It " + proposal.Summary
	case s.Blocked != nil:
		proposal.Summary = "this would have to wait: " + s.Blocked.Message + ". It " + proposal.Summary
	}

	d := decide.Wait(recheckProposal, reason, "%s%s", proposal.Summary, proposal.Approval)
	proposal.Summary = status.Truncate(proposal.Summary)
	return inPhase(opsv1alpha1.Proposed, d.With(effects{proposal: &proposal.Proposal}))
}

// proposal describes what the request will do once it is approved, and how to approve it.
func (rc *reconcileContext) proposal() handler.Proposal {
	if rc.handler.Propose != nil {
		return rc.handler.Propose(&rc.Context)
	}

	var proposal handler.Proposal
	proposal.Summary = fmt.Sprintf("would roll out %s, which %s",
		cmp.Or(rc.state.Desired, "the committed change"), rc.describeRestarts())
	if rc.isDefragment() {
		proposal.Summary = rc.describeDefragmentation()
	}
	proposal.Approval = fmt.Sprintf(". Approve with: kubectl -n %s annotate etcdops %s %s=true",
		rc.Request.Namespace, rc.Request.Name, opsv1alpha1.AnnotationApproved)
	return proposal
}

// describeRestarts says which members the request restarts, in which order, and how long that takes.
func (rc *reconcileContext) describeRestarts() string {
	description := "restarts no members"
	if !rc.state.Online {
		var names []string
		var duration time.Duration
		for _, m := range rc.state.remainingMembers() {
			names = append(names, m.Name)
			duration += restartOverhead + startupTime(rc.Member(m.Name).Pod)
		}
		description = fmt.Sprintf("restarts these members, one by one: %s; about %s",
			strings.Join(names, ", "), duration.Round(time.Second))
	}

	if rc.Request.Spec.Type == opsv1alpha1.VolumeExpansion {
		description += ", unless a file system only grows when it is mounted again"
	}
	return description
}

// startupTime returns how long the Pod took to start its container, or 0 if the Pod's status no longer shows that.
func startupTime(pod *corev1.Pod) time.Duration {
	if pod == nil {
		return 0
	}
	for _, container := range pod.Status.ContainerStatuses {
		if inFirstRun := container.State.Running != nil && container.RestartCount == 0; inFirstRun {
			return max(0, container.State.Running.StartedAt.Sub(pod.CreationTimestamp.Time))
		}
	}
	return 0
}
