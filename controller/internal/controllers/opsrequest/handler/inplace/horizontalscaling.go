package inplace

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=patch

// HorizontalScaling changes spec.replicas in steps of odd numbers, such as 1, 3, 5. After each step, it waits until
// that many members vote. The operator adds and removes the members. This handler makes sure that each step keeps the
// quorum.
var HorizontalScaling = handler.Handler{
	Outcome:     "vote",
	Admit:       admitScaling,
	Current:     healthyAndStays,
	WaitingFor:  scalingWaitReason,
	ClusterStep: &handler.ClusterStep{Due: nextScalingStep, Do: takeScalingStep},
	Overruled:   scalingOverruled,
}

func targetReplicas(h *handler.Context) int {
	return int(h.Request.Spec.HorizontalScaling.Replicas)
}

// oldestFirst returns the members sorted by age. The operator removes the newest member, so the members at the start of
// the list stay.
func oldestFirst(h *handler.Context) []*handler.Member {
	return slices.SortedFunc(slices.Values(h.Members), func(a, b *handler.Member) int {
		return rolloutdiff.ByAge(a.Member, b.Member)
	})
}

// healthyAndStays reports whether the member is healthy, and is still part of the cluster at the target size.
func healthyAndStays(h *handler.Context, m *handler.Member) bool {
	stays := slices.Index(oldestFirst(h), m) < targetReplicas(h)
	return stays && h.Healthy(m)
}

// nextScalingStep describes the next step. It returns an empty string if the target is reached, or if the step has to
// wait. A step waits for each unhealthy member that stays. A step up also waits for missing members, and a step down
// waits until it keeps the quorum.
func nextScalingStep(h *handler.Context) string {
	nextSize := quorum.NextSize(h.Replicas, targetReplicas(h))
	if nextSize == h.Replicas {
		return ""
	}
	grows := nextSize > h.Replicas
	membersMissing := len(h.Members) < h.Replicas
	if grows && membersMissing {
		return ""
	}

	var voterHealth []bool
	for i, m := range oldestFirst(h) {
		healthy := h.Healthy(m)
		stays := i < nextSize
		if stays && !healthy {
			return ""
		}
		if m.Status.IsVoter {
			voterHealth = append(voterHealth, healthy)
		}
	}
	if !grows && !quorum.CanShrink(voterHealth, nextSize) {
		return ""
	}
	return fmt.Sprintf("scaling from %d to %d members", h.Replicas, nextSize)
}

// takeScalingStep asks the operator for the next number of members. If the leader would be removed, it only transfers
// the leadership, and a later reconcile scales.
func takeScalingStep(ctx context.Context, h *handler.Context) error {
	nextSize := quorum.NextSize(h.Replicas, targetReplicas(h))
	members := oldestFirst(h)
	leaving := members[min(nextSize, len(members)):]
	for _, m := range leaving {
		if m.Answer.IsLeader {
			return h.MoveLeader(ctx, m, members[0])
		}
	}

	cluster := h.RawCluster.DeepCopy()
	if err := unstructured.SetNestedField(cluster.Object, int64(nextSize), "spec", "replicas"); err != nil {
		return err
	}
	if err := h.Patch(ctx, h.RawCluster, cluster, handler.FieldOwner); err != nil {
		return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonReplicas, "change spec.replicas of the EtcdCluster")
	}

	actionlog.Scaled(ctx, actionlog.Object("EtcdCluster", cluster), h.Replicas, nextSize)
	return nil
}

// scalingWaitReason explains the wait for a member that is unhealthy or is to be removed.
func scalingWaitReason(h *handler.Context, m *handler.Member) string {
	if problem := h.Problem(m); problem != "" {
		return problem
	}
	if h.Replicas == targetReplicas(h) {
		return "the etcd-operator is removing it"
	}
	for _, other := range h.Members {
		if problem := h.Problem(other); problem != "" {
			return fmt.Sprintf("it is removed once member %s is healthy: %s", other.Name, problem)
		}
	}
	return "it is removed next"
}

// scalingOverruled detects that another client has set spec.replicas. That client would keep resetting the field, and
// the scaling would never end.
func scalingOverruled(h *handler.Context) string {
	previous := int(h.Request.Status.Replicas) // Each reconcile records spec.replicas of the EtcdCluster there.
	unchanged := h.Replicas == previous
	changedByRequest := h.Replicas == quorum.NextSize(previous, targetReplicas(h))
	if unchanged || changedByRequest {
		return ""
	}
	return fmt.Sprintf("another client changed spec.replicas of the EtcdCluster from %d to %d: "+
		"set the number of members at its source, such as the values of the release", previous, h.Replicas)
}

const (
	// maxReplicas is the size beyond which etcd only gets slower, because each write has to reach a majority.
	maxReplicas = 7

	replicasField = "spec.horizontalScaling.replicas"
)

// admitScaling refuses a size that is not supported or contradicts Git, and new members that could not start.
func admitScaling(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	if refusal := checkTargetReplicas(h); refusal != nil {
		return refusal, nil
	}
	target := targetReplicas(h)

	inGit, err := h.GitSpec(ctx) // The spec is nil unless the cluster is in GitOps mode.
	if err != nil {
		return nil, err
	}
	setInGit := inGit != nil && inGit.Replicas != nil
	if setInGit && int(*inGit.Replicas) != target {
		return handler.Refuse(opsv1alpha1.ReasonFollowsGit,
			"%s is %d, and Etcd %q, which the EtcdCluster follows, says %d: commit spec.replicas there",
			replicasField, target, h.Cluster.Name, *inGit.Replicas), nil
	}

	if target <= h.Replicas {
		return nil, nil
	}

	// The operator creates the new members with spec.version, which may differ from the version that runs.
	if refusal := h.CheckVersion(); refusal != nil {
		return refusal, nil
	}
	newMembers := max(0, target-len(h.Members))
	return handler.DenyUnlessAdmitted(h.Preflight.CheckNewMembers(ctx, h.Cluster, h.SpecMembers(), newMembers))
}

func checkTargetReplicas(h *handler.Context) *handler.Refusal {
	target := targetReplicas(h)
	shrinksToOne := target == 1 && h.Replicas > 1
	switch {
	case target == 0:
		return handler.Refuse(opsv1alpha1.ReasonReplicas, "%s is 0, which would stop the etcd: "+
			"use 1, 3, 5 or 7. To scale to zero, set replicas to 0 in the release", replicasField)
	case target < 0 || target > maxReplicas:
		return handler.Refuse(opsv1alpha1.ReasonReplicas, "%s is %d: use 1, 3, 5 or 7", replicasField, target)
	case target%2 == 0:
		return handler.Refuse(opsv1alpha1.ReasonReplicas,
			"%s is %d, which tolerates no more failures than %d: use %d or %d",
			replicasField, target, target-1, target-1, target+1)
	case shrinksToOne && !h.Request.Spec.AllowDowntime:
		return handler.Refuse(opsv1alpha1.ReasonDowntimeNotAllowed,
			"%s is 1: such an etcd is unavailable while its member restarts, "+
				"and has only one copy of its data. Set spec.allowDowntime to true to accept that", replicasField)
	}
	return nil
}
