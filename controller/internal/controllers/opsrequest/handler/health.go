package handler

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
)

// maxLag is how many revisions a member may be behind. The members answer at slightly different times while clients
// keep writing, and the limit allows for that.
const maxLag = 5000

// NoPod is the problem of a member without a Pod, for as long as the cause is unknown.
const NoPod = "it has no Pod"

// Problem explains why a member is not healthy. It returns an empty string for a healthy member.
func (h *Context) Problem(m *Member) string {
	answer := m.Answer
	switch {
	case !m.DeletionTimestamp.IsZero():
		return "it is being deleted"
	case m.Pod == nil:
		// memberhealth.MissingPods records the cause. Until then, the result is exactly NoPod.
		cause := m.Annotations[opsv1alpha1.AnnotationPodMissing]
		return strings.TrimSuffix(NoPod+": "+cause, ": ")
	case m.StuckReason != "":
		return "its Pod is unreachable and cannot terminate: " + m.StuckReason
	case !m.Pod.DeletionTimestamp.IsZero():
		return "its Pod is terminating"
	case m.PodEnded():
		return fmt.Sprintf("its Pod has ended (phase %s)", m.Pod.Status.Phase)
	case h.IsCorrupt(m):
		return "etcd has raised the CORRUPT alarm for it"
	case h.isDefragmenting(m):
		return beingDefragmented
	case !answer.Responded() && !m.ReportedReady():
		return cmp.Or(pods.Diagnose(m.Pod, h.Now), "it is not ready, and does not respond")
	case answer.Error != "":
		return answer.Error
	case answer.Learner || !m.Status.IsVoter:
		return "it does not vote yet"
	case !answer.HasLeader:
		return "it sees no leader"
	case !m.ReportedReady() && len(answer.ActiveAlarms()) == 0:
		// Any alarm fails the readiness probe of every member, so readiness counts only while no alarm is active.
		return "it is not ready yet"
	}

	for _, other := range h.Members {
		sameCluster := other.Answer.ClusterID == answer.ClusterID
		farAhead := other.Answer.Revision > answer.Revision+maxLag
		if sameCluster && farAhead {
			return fmt.Sprintf("it is at revision %d, and %s is already at %d",
				answer.Revision, other.Name, other.Answer.Revision)
		}
	}
	return ""
}

// Healthy reports whether the member has no Problem.
func (h *Context) Healthy(m *Member) bool {
	return h.Problem(m) == ""
}

// Unresponsive returns the error of a member's status call, or an empty string if the member responded. It has the
// signature of Handler.WaitingFor.
func Unresponsive(h *Context, m *Member) string {
	if h.isDefragmenting(m) {
		return beingDefragmented
	}
	return m.Answer.Error
}

const (
	beingDefragmented = "it is being defragmented"
	// usualDefragmentTime is how long a defragmentation explains that its member does not respond.
	usualDefragmentTime = 5 * time.Minute
)

// isDefragmenting reports whether a member does not respond because the request has begun to defragment it.
func (h *Context) isDefragmenting(m *Member) bool {
	begun := m.SizeBefore != 0 && !m.Done
	return begun && m.Answer.Error != "" && !m.Down() && h.Waited() < usualDefragmentTime
}

// Waited returns how long the request has made no progress.
func (h *Context) Waited() time.Duration {
	if since := h.Request.Status.WaitingSince; since != nil {
		return h.Now.Sub(since.Time)
	}
	return 0
}

// PodEnded reports whether the member's Pod is in a final phase. Neither the kubelet nor the operator restarts such a
// Pod.
func (m *Member) PodEnded() bool {
	return pods.Ended(m.Pod)
}

// Down reports whether the member's Pod shows that its etcd is not running. A status call that timed out is not enough
// to show that.
func (m *Member) Down() bool {
	if m.Answer.Responded() {
		return false
	}
	if notStarted := m.Pod == nil || m.Pod.Status.Phase == corev1.PodPending; notStarted {
		return true
	}
	return m.PodEnded() || m.Crashed() || m.StuckReason != ""
}

// healthyMember returns any healthy member, or nil.
func (h *Context) healthyMember() *Member {
	return h.FindMember(h.Healthy)
}

// maxAnswerAge is how old a response may be when a restart is based on it. It is a fraction of the election timeout.
const maxAnswerAge = 200 * time.Millisecond

// QueryMembers gets the status of each member, and stores it in the member's Answer.
func (h *Context) QueryMembers(ctx context.Context) {
	// A member whose etcd is known to have stopped is not queried, because waiting for it would delay every reconcile.
	for _, m := range h.Members {
		switch {
		case m.PodEnded():
			m.Answer = observed.MemberStatus{Queried: true, Error: "its Pod has ended"}
		case m.Crashed():
			m.Answer = observed.MemberStatus{
				Queried: true,
				Error:   "its etcd has crashed and has not been restarted yet",
			}
		}
	}

	started := time.Now()
	h.queryResponsiveMembers(ctx)

	// While one member was slow, another may have failed or been elected. So the answers are refreshed once.
	if time.Since(started) > maxAnswerAge {
		h.queryResponsiveMembers(ctx)
	}
}

// queryResponsiveMembers queries all members except those that are already known not to respond.
func (h *Context) queryResponsiveMembers(ctx context.Context) {
	var queried []*Member
	var hosts []string
	for _, m := range h.Members {
		if m.Answer.Error == "" {
			queried = append(queried, m)
			hosts = append(hosts, m.Host())
		}
	}

	for i, answer := range h.MemberClient.Statuses(ctx, h.RawCluster, hosts) {
		queried[i].Answer = answer
	}
}
