package handler

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
)

// maxLag is how many revisions a member may be behind. It exceeds what clients write while the members are queried.
const maxLag = 5000

// NoPod is the problem of a member without a Pod, until the cause is known.
const NoPod = "it has no Pod"

// Problem explains why a member is not healthy, or returns an empty string. Any alarm fails the readiness probe of every member, so
// readiness is ignored while one is active.
func (h *Context) Problem(m *Member) string {
	a := m.Answer
	switch {
	case !m.DeletionTimestamp.IsZero():
		return "it is being deleted"
	case m.Pod == nil:
		return strings.TrimSuffix(NoPod+": "+m.Annotations[opsv1alpha1.AnnotationPodMissing], ": ")
	case m.StuckReason != "":
		return "its Pod is unreachable and cannot terminate: " + m.StuckReason
	case !m.Pod.DeletionTimestamp.IsZero():
		return "its Pod is terminating"
	case m.PodEnded():
		return fmt.Sprintf("its Pod has ended (phase %s)", m.Pod.Status.Phase)
	case h.IsCorrupt(m):
		return "etcd has raised the CORRUPT alarm for it"
	case !a.Responded() && !m.Ready():
		return cmp.Or(pods.Diagnose(m.Pod, h.Now), "it is not ready, and does not respond")
	case a.Error != "":
		return a.Error
	case a.Learner || !m.Status.IsVoter:
		return "it does not vote yet"
	case !a.HasLeader:
		return "it sees no leader"
	case !m.Ready() && len(a.ActiveAlarms()) == 0:
		return "it is not ready yet"
	}
	for _, other := range h.Members {
		if other.Answer.ClusterID == a.ClusterID && other.Answer.Revision > a.Revision+maxLag {
			return fmt.Sprintf("it is at revision %d, and %s is already at %d", a.Revision, other.Name, other.Answer.Revision)
		}
	}
	return ""
}

// Unresponsive returns the error of a member's status call, or an empty string if it responded.
func Unresponsive(_ *Context, m *Member) string { return m.Answer.Error }

// Ready reports whether the operator considers the member ready.
func (m *Member) Ready() bool {
	return meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady)
}

// PodEnded reports whether the member's Pod is in a final phase. Neither the kubelet nor the operator restarts such a Pod.
func (m *Member) PodEnded() bool { return pods.Ended(m.Pod) }

// Down reports whether the member's Pod shows that its etcd is not running. A call that timed out does not show that.
func (m *Member) Down() bool {
	return !m.Answer.Responded() &&
		(m.Pod == nil || m.Pod.Status.Phase == corev1.PodPending || m.PodEnded() || m.Crashed() || m.StuckReason != "")
}

// healthyMember returns any healthy member, or nil.
func (h *Context) healthyMember() *Member {
	return h.FindMember(func(m *Member) bool { return h.Problem(m) == "" })
}

// maxAnswerAge is how old a response may be when a restart is based on it: a fraction of the election timeout.
const maxAnswerAge = 200 * time.Millisecond

// QueryMembers gets the status of each member. If one was slow, the others are queried again: they may have failed or been elected since.
func (h *Context) QueryMembers(ctx context.Context) {
	for _, m := range h.Members {
		switch { // waiting for these would delay every reconcile
		case m.PodEnded():
			m.Answer = observed.MemberStatus{Queried: true, Error: "its Pod has ended"}
		case m.Crashed():
			m.Answer = observed.MemberStatus{Queried: true, Error: "its etcd has crashed and has not been restarted yet"}
		}
	}
	started := time.Now()
	if h.query(ctx); time.Since(started) > maxAnswerAge {
		h.query(ctx)
	}
}

// query skips the members that are known not to respond.
func (h *Context) query(ctx context.Context) {
	queried := slices.DeleteFunc(slices.Clone(h.Members), func(m *Member) bool { return m.Answer.Error != "" })
	var hosts []string
	for _, m := range queried {
		hosts = append(hosts, m.Host())
	}
	for i, answer := range h.MemberClient.Statuses(ctx, h.RawCluster, hosts) {
		queried[i].Answer = answer
	}
}
