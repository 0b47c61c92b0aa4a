package handler

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/pods"
)

// maxLag is how many revisions a member may be behind the one that is ahead of all: more than clients write while the members are asked.
const maxLag = 5000

// Trouble says why a member does not count as healthy; empty where it does.
// Any alarm fails the readiness probe of every member, so readiness is ignored while one is active.
func (w *Context) Trouble(m *Member) string {
	a := m.Answer
	switch {
	case !m.DeletionTimestamp.IsZero():
		return "it is being deleted"
	case m.Pod == nil:
		return "it has no Pod"
	case m.Stranded != "":
		return "its Pod is unreachable and cannot terminate: " + m.Stranded
	case !m.Pod.DeletionTimestamp.IsZero():
		return "its Pod is ending"
	case m.PodEnded():
		return fmt.Sprintf("its Pod has ended (phase %s)", m.Pod.Status.Phase)
	case w.IsCorrupt(m):
		return "etcd has raised the CORRUPT alarm for it"
	case !a.Responded() && !m.Ready():
		return cmp.Or(pods.Trouble(m.Pod, w.Now), "it is not ready, and does not respond")
	case a.Error != "":
		return a.Error
	case a.Learner || !m.Status.IsVoter:
		return "it does not vote yet"
	case !a.HasLeader:
		return "it sees no leader"
	case !m.Ready() && len(a.ActiveAlarms()) == 0:
		return "it is not ready yet"
	}
	for _, other := range w.Members {
		if other.Answer.ClusterID == a.ClusterID && other.Answer.Revision > a.Revision+maxLag {
			return fmt.Sprintf("it is at revision %d, and %s at %d already", a.Revision, other.Name, other.Answer.Revision)
		}
	}
	return ""
}

// Silence says why nothing can be asked of a member now; empty where it answers.
func Silence(_ *Context, m *Member) string { return m.Answer.Error }

// Ready reports whether the operator considers the member ready.
func (m *Member) Ready() bool {
	return meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady)
}

// PodEnded reports whether the member's Pod is in a final phase. Neither the kubelet nor the operator restarts such a Pod.
func (m *Member) PodEnded() bool { return specdiff.PodEnded(m.Pod) }

// Down reports whether the member's Pod shows that its etcd is not running. A call that timed out does not show that.
func (m *Member) Down() bool {
	return !m.Answer.Responded() && (m.Pod == nil || m.Pod.Status.Phase == corev1.PodPending || m.PodEnded() || m.Crashed() || m.Stranded != "")
}

// healthyMember returns any healthy member, or nil.
func (w *Context) healthyMember() *Member {
	for _, m := range w.Members {
		if w.Trouble(m) == "" {
			return m
		}
	}
	return nil
}
