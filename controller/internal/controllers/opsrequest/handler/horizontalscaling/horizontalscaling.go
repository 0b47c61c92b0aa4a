// Package horizontalscaling is the operation that changes the number of members. The operator adds and removes them, one by one; this sees that each step has its quorum.
package horizontalscaling

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=patch

// Operation writes spec.replicas, the next odd number each time, and waits until so many members vote.
var Operation = handler.Handler{
	Did:   "vote",
	Admit: admit,
	Current: func(w *handler.Context, m *handler.Member) bool {
		return w.Trouble(m) == "" && slices.Index(byAge(w), m) < target(w)
	},
	Awaits:    awaits,
	Wide:      &handler.Wide{Due: due, Do: step},
	Overruled: overruled,
}

func target(w *handler.Context) int { return int(w.Request.Spec.HorizontalScaling.Replicas) }

// byAge has the members that the operator removes first at the end: the newest.
func byAge(w *handler.Context) []*handler.Member {
	return slices.SortedFunc(slices.Values(w.Members), func(a, b *handler.Member) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
}

// due tells the next step, once all members that stay are healthy and the quorum bears that the others go.
func due(w *handler.Context) string {
	next, members := quorum.Step(w.Size, target(w)), byAge(w)
	if next == w.Size || next > w.Size && len(members) < w.Size {
		return ""
	}
	var votes []bool
	for i, m := range members {
		healthy := w.Trouble(m) == ""
		if i < next && !healthy {
			return ""
		}
		if m.Status.IsVoter {
			votes = append(votes, healthy)
		}
	}
	if next < w.Size && !quorum.Shrinks(votes, next) {
		return ""
	}
	return fmt.Sprintf("scaling from %d to %d members", w.Size, next)
}

// step asks the operator for the next number of members. If the one that leads would go, it hands that over first, so that clients need not wait for an election.
func step(ctx context.Context, w *handler.Context) error {
	next, members := quorum.Step(w.Size, target(w)), byAge(w)
	for _, m := range members[min(next, len(members)):] {
		if m.Answer.Leads {
			return w.MoveLeader(ctx, m, members[0])
		}
	}
	cluster := w.Whole.DeepCopy()
	if err := unstructured.SetNestedField(cluster.Object, int64(next), "spec", "replicas"); err != nil {
		return err
	}
	err := w.Client.Patch(ctx, cluster, client.MergeFromWithOptions(w.Whole, client.MergeFromWithOptimisticLock{}), client.FieldOwner("cozy-etcd-ops"))
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonReplicas, "change spec.replicas of the EtcdCluster")
}

// awaits says of a member that is not healthy, or has to go, why that takes time. It is never empty: nothing is ever done to a single member.
func awaits(w *handler.Context, m *handler.Member) string {
	if why := w.Trouble(m); why != "" {
		return why
	}
	if w.Size == target(w) {
		return "the etcd-operator takes it out of etcd"
	}
	for _, other := range w.Members {
		if why := w.Trouble(other); why != "" {
			return fmt.Sprintf("it goes once member %s is healthy: %s", other.Name, why)
		}
	}
	return "it goes next"
}

// overruled tells that spec.replicas is neither what it was nor the next step from there. Whoever writes it would go on doing so, and members come and go without end.
func overruled(w *handler.Context) string {
	was := int(w.Request.Status.Replicas)
	if w.Size == was || w.Size == quorum.Step(was, target(w)) {
		return ""
	}
	return fmt.Sprintf("somebody else has changed spec.replicas of the EtcdCluster from %d to %d: write the number of members where that comes from, such as the values of the release", was, w.Size)
}
