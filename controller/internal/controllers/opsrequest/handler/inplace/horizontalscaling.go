package inplace

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=patch

// HorizontalScaling moves spec.replicas to the next odd number at a time, and waits until that many members vote. The operator adds and
// removes the members; this handler makes sure that each step keeps the quorum.
var HorizontalScaling = handler.Handler{
	Outcome: "vote",
	Admit:   admitScaling,
	Current: func(h *handler.Context, m *handler.Member) bool {
		return h.Problem(m) == "" && slices.Index(byAge(h), m) < targetReplicas(h)
	},
	WaitingFor:  scalingWaitReason,
	ClusterStep: &handler.ClusterStep{Due: nextScalingStep, Do: scale},
	Overruled:   scalingOverruled,
}

func targetReplicas(h *handler.Context) int { return int(h.Request.Spec.HorizontalScaling.Replicas) }

// byAge sorts the members oldest first. The operator removes the newest.
func byAge(h *handler.Context) []*handler.Member {
	return slices.SortedFunc(slices.Values(h.Members), func(a, b *handler.Member) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
}

// nextScalingStep describes the next step once all members that stay are healthy and the others can be removed without losing quorum.
func nextScalingStep(h *handler.Context) string {
	next, members := quorum.NextSize(h.Replicas, targetReplicas(h)), byAge(h)
	if next == h.Replicas || next > h.Replicas && len(members) < h.Replicas {
		return ""
	}
	var votes []bool
	for i, m := range members {
		healthy := h.Problem(m) == ""
		if i < next && !healthy {
			return ""
		}
		if m.Status.IsVoter {
			votes = append(votes, healthy)
		}
	}
	if next < h.Replicas && !quorum.CanShrink(votes, next) {
		return ""
	}
	return fmt.Sprintf("scaling from %d to %d members", h.Replicas, next)
}

// scale asks the operator for the next number of members. If the leader would be removed, it transfers the leadership first.
func scale(ctx context.Context, h *handler.Context) error {
	next, members := quorum.NextSize(h.Replicas, targetReplicas(h)), byAge(h)
	for _, m := range members[min(next, len(members)):] {
		if m.Answer.IsLeader {
			return h.MoveLeader(ctx, m, members[0])
		}
	}
	cluster := h.RawCluster.DeepCopy()
	if err := unstructured.SetNestedField(cluster.Object, int64(next), "spec", "replicas"); err != nil {
		return err
	}
	err := h.Patch(ctx, h.RawCluster, cluster, handler.FieldOwner)
	if err == nil {
		actionlog.Scaled(ctx, actionlog.Object("EtcdCluster", cluster), h.Replicas, next)
	}
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonReplicas, "change spec.replicas of the EtcdCluster")
}

// scalingWaitReason explains the wait for an unhealthy or surplus member. It is never empty, because no member is changed individually.
func scalingWaitReason(h *handler.Context, m *handler.Member) string {
	if why := h.Problem(m); why != "" {
		return why
	}
	if h.Replicas == targetReplicas(h) {
		return "the etcd-operator is removing it"
	}
	for _, other := range h.Members {
		if why := h.Problem(other); why != "" {
			return fmt.Sprintf("it is removed once member %s is healthy: %s", other.Name, why)
		}
	}
	return "it is removed next"
}

// scalingOverruled detects that another client has set spec.replicas. That client would keep resetting it, and scaling would never end.
func scalingOverruled(h *handler.Context) string {
	previous := int(h.Request.Status.Replicas)
	if h.Replicas == previous || h.Replicas == quorum.NextSize(previous, targetReplicas(h)) {
		return ""
	}
	return fmt.Sprintf("another client changed spec.replicas of the EtcdCluster from %d to %d: "+
		"set the number of members at its source, such as the values of the release", previous, h.Replicas)
}

// maxReplicas is the size beyond which etcd only gets slower, because each write has to reach a majority.
const maxReplicas = 7

func admitScaling(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	const field = "spec.horizontalScaling.replicas"
	to := targetReplicas(h)
	switch {
	case to == 0:
		return handler.Refuse(opsv1alpha1.ReasonReplicas, "%s is 0, which would stop the etcd: "+
			"use 1, 3, 5 or 7. To scale to zero, set replicas to 0 in the release", field), nil
	case to < 0 || to > maxReplicas:
		return handler.Refuse(opsv1alpha1.ReasonReplicas, "%s is %d: use 1, 3, 5 or 7", field, to), nil
	case to%2 == 0:
		return handler.Refuse(opsv1alpha1.ReasonReplicas, "%s is %d, which tolerates no more failures than %d: use %d or %d",
			field, to, to-1, to-1, to+1), nil
	case to == 1 && h.Replicas > 1 && !h.Request.Spec.AllowDowntime:
		return handler.Refuse(opsv1alpha1.ReasonDowntimeNotAllowed, "%s is 1: such an etcd is unavailable while its member restarts, "+
			"and has only one copy of its data. Set spec.allowDowntime to true to accept that", field), nil
	}
	switch inGit, err := h.GitSpec(ctx); {
	case err != nil:
		return nil, err
	case inGit != nil && int(ptr.Deref(inGit.Replicas, int32(to))) != to:
		return handler.Refuse(opsv1alpha1.ReasonFollowsGit, "%s is %d, and Etcd %q, which the EtcdCluster follows, says %d: "+
			"commit spec.replicas there", field, to, h.Cluster.Name, *inGit.Replicas), nil
	}
	if to <= h.Replicas {
		return nil, nil
	}
	if refusal := h.CheckVersion(); refusal != nil { // new members are created with spec.version
		return refusal, nil
	}
	return handler.DenyUnlessAdmitted(h.Preflight.CheckNewMembers(ctx, h.Cluster, h.SpecMembers(), max(0, to-len(h.Members))))
}
