package autoscaler

import (
	"context"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/speccheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

// checkNextStep holds back each value that the Etcd or the namespace would refuse. Such a value would block every later commit, and a
// size could not be taken back. Each refusal changes the values that are checked after it.
func (rc *reconcileContext) checkNextStep(ctx context.Context) (err error) {
	s := &rc.state
	if v := s.next(); v.size > s.recorded().size {
		if s.Storage.Refused, err = rc.refusal(ctx, values{size: v.size}, corev1.ResourceStorage); err != nil {
			return err
		}
	}
	if v := s.next(); v.quota > s.recorded().quota {
		if s.Storage.QuotaRefused, err = rc.specRefusal(ctx, rc.withValues(values{size: v.size, quota: v.quota})); err != nil {
			return err
		}
	}
	if v := s.next(); v.memory > s.recorded().memory {
		s.Memory.Fixed, err = rc.refusal(ctx, values{memory: v.memory}, corev1.ResourceMemory)
	}
	return err
}

// withValues returns the EtcdCluster as the GitOps controller would write it for the values that are not 0.
func (rc *reconcileContext) withValues(v values) *etcdv1alpha2.EtcdCluster {
	grown := rc.cluster.DeepCopy()
	set := func(f specdiff.Scalable, value int64) {
		if value > 0 {
			f.Set(&grown.Spec, rc.cluster.Spec, value)
		}
	}
	set(specdiff.ScalableSize, v.size)
	set(specdiff.ScalableQuota, v.quota)
	set(specdiff.ScalableMemory, v.memory)
	return grown
}

// specRefusal runs the checks and the dry run of the GitOps controller. It returns nil if they pass.
func (rc *reconcileContext) specRefusal(ctx context.Context, grown *etcdv1alpha2.EtcdCluster) (*observed.Problem, error) {
	refusal := speccheck.Invalid(grown.Spec, rc.cluster)
	if refusal == "" {
		err := rc.Client.Patch(ctx, grown.DeepCopy(), client.MergeFrom(rc.cluster), client.DryRunAll, fieldOwner)
		if !speccheck.Rejected(err) {
			return nil, err
		}
		refusal = err.Error()
	}
	return problem(autoscalingv1alpha1.ReasonRolloutBlocked, "Etcd %q would refuse the next step: %s", rc.etcd.Name, refusal), nil
}

// refusal explains why the Etcd or the namespace would not admit more of a resource, or returns nil. A refusal that the value has no part
// in is ignored.
func (rc *reconcileContext) refusal(ctx context.Context, v values, resource corev1.ResourceName) (*observed.Problem, error) {
	grown := rc.withValues(v)
	if refused, err := rc.specRefusal(ctx, grown); refused != nil || err != nil {
		return refused, err
	}
	checks := &preflight.Checks{Reader: rc.Reader}
	limits, err := checks.LimitsOf(ctx, rc.cluster.Namespace)
	if err != nil {
		return nil, err
	}
	// Only the first refusal is reported, so one for another resource would hide this one.
	for i := range limits.Quotas {
		maps.DeleteFunc(limits.Quotas[i].Status.Hard, func(name corev1.ResourceName, _ apiresource.Quantity) bool {
			return !strings.HasSuffix(string(name), string(resource))
		})
	}
	for i := range limits.Ranges {
		limits.Ranges[i].Spec.Limits = slices.DeleteFunc(limits.Ranges[i].Spec.Limits, func(item corev1.LimitRangeItem) bool {
			return (item.Type == corev1.LimitTypePersistentVolumeClaim) != (resource == corev1.ResourceStorage)
		})
	}
	refusal, err := checks.Refusal(ctx, limits, grown, true)
	if err != nil || refusal == "" {
		return nil, err
	}
	if existing, err := checks.Refusal(ctx, limits, rc.cluster, true); err != nil || existing == refusal {
		return nil, err
	}
	return problem(autoscalingv1alpha1.ReasonNamespaceLimit, "the namespace would not admit the next step: %s", refusal), nil
}
