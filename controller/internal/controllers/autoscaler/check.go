package autoscaler

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/speccheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

// checkNextStep checks the values that the autoscaler is about to record in its status. It holds back each value that
// the Etcd or the namespace would refuse, because a refused value would block every later commit. A recorded size could
// not even be taken back.
//
// The refusals are stored in the observed state. Each refusal changes the values that are checked after it, so the next
// values are computed again for each check.
func (rc *reconcileContext) checkNextStep(ctx context.Context) error {
	s := &rc.state

	if next := s.nextValues(); next.size > s.recordedValues().size {
		refusal, err := rc.growthRefusal(ctx, values{size: next.size}, corev1.ResourceStorage)
		if err != nil {
			return err
		}
		s.Storage.SizeRefused = refusal
	}

	// The namespace's limits are not checked for the quota, which is only an option of etcd.
	if next := s.nextValues(); next.quota > s.recordedValues().quota {
		refusal, err := rc.specRefusal(ctx, rc.clusterWith(values{size: next.size, quota: next.quota}))
		if err != nil {
			return err
		}
		s.Storage.QuotaRefused = refusal
	}

	if next := s.nextValues(); next.memory > s.recordedValues().memory {
		refusal, err := rc.growthRefusal(ctx, values{memory: next.memory}, corev1.ResourceMemory)
		if err != nil {
			return err
		}
		s.Memory.Refused = refusal
	}
	return nil
}

// clusterWith returns a copy of the EtcdCluster with the given values, as the GitOps controller would write them. A
// value of 0 leaves its field unchanged.
func (rc *reconcileContext) clusterWith(v values) *etcdv1alpha2.EtcdCluster {
	grown := rc.cluster.DeepCopy()
	if v.size > 0 {
		rolloutdiff.ScalableSize.Set(&grown.Spec, rc.cluster.Spec, v.size)
	}
	if v.quota > 0 {
		rolloutdiff.ScalableQuota.Set(&grown.Spec, rc.cluster.Spec, v.quota)
	}
	if v.memory > 0 {
		rolloutdiff.ScalableMemory.Set(&grown.Spec, rc.cluster.Spec, v.memory)
	}
	return grown
}

// growthRefusal explains why the Etcd or the namespace would not admit more of a resource, or returns nil.
func (rc *reconcileContext) growthRefusal(
	ctx context.Context, v values, resource corev1.ResourceName,
) (*observed.Problem, error) {
	grown := rc.clusterWith(v)
	refusal, err := rc.specRefusal(ctx, grown)
	if err != nil {
		return nil, err
	}
	if refusal != nil {
		return refusal, nil
	}
	return rc.namespaceRefusal(ctx, grown, resource)
}

// specRefusal runs the validation and the dry run of the GitOps controller. It returns nil if both pass.
func (rc *reconcileContext) specRefusal(
	ctx context.Context, grown *etcdv1alpha2.EtcdCluster,
) (*observed.Problem, error) {
	refusal := speccheck.Invalid(grown.Spec, rc.cluster)
	if refusal == "" {
		err := rc.Client.Patch(ctx, grown.DeepCopy(), client.MergeFrom(rc.cluster), client.DryRunAll, fieldOwner)
		if err == nil {
			return nil, nil
		}
		if !speccheck.Rejected(err) {
			return nil, err
		}
		refusal = err.Error()
	}
	return problem(autoscalingv1alpha1.ReasonRolloutBlocked,
		"Etcd %q would refuse the next step: %s", rc.etcd.Name, refusal), nil
}

// namespaceRefusal explains why the namespace's ResourceQuotas or LimitRanges would not admit the grown cluster, or
// returns nil. A refusal that applies to the current cluster too is ignored, because the new value is not its cause.
func (rc *reconcileContext) namespaceRefusal(
	ctx context.Context, grown *etcdv1alpha2.EtcdCluster, resource corev1.ResourceName,
) (*observed.Problem, error) {
	checks := &preflight.Checks{Reader: rc.Uncached}
	limits, err := checks.LimitsOf(ctx, rc.cluster.Namespace)
	if err != nil {
		return nil, err
	}
	// Only the first refusal is reported, so a refusal for another resource would hide the refusal for this resource.
	limits.KeepOnly(resource)

	// Refusal checks whether the limits would admit a cluster's members in place of the members that run now.
	const clusterIsLive = true
	refusal, err := checks.Refusal(ctx, limits, grown, clusterIsLive)
	if err != nil {
		return nil, err
	}
	if refusal == "" {
		return nil, nil
	}

	currentRefusal, err := checks.Refusal(ctx, limits, rc.cluster, clusterIsLive)
	if err != nil {
		return nil, err
	}
	if currentRefusal == refusal {
		return nil, nil
	}
	return problem(autoscalingv1alpha1.ReasonNamespaceLimit,
		"the namespace would not admit the next step: %s", refusal), nil
}
