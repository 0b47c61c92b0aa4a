package downloadcheck

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/helperpod"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

// memberPod returns the first member's Pod with what admission adds to it. If that Pod cannot be tried, it has only
// what the cluster's spec gives it. Package preflight decides whether a rejected Pod refuses the restore.
func (c *Checker) memberPod(ctx context.Context, target Target) (*corev1.Pod, error) {
	if !preflight.SkipsDryRuns(target.Cluster.Annotations) {
		if admitted, err := c.admittedMemberPod(ctx, target); admitted != nil || err != nil {
			return admitted, err
		}
	}
	return specifiedMemberPod(target), nil
}

func specifiedMemberPod(target Target) *corev1.Pod {
	return etcdoperator.MemberPod(etcdoperator.NewMember(target.Cluster), etcdoperator.Images{})
}

// admittedMemberPod returns the first member's Pod after a dry run, or nil if admission rejects it.
func (c *Checker) admittedMemberPod(ctx context.Context, target Target) (*corev1.Pod, error) {
	for _, resources := range []corev1.ResourceRequirements{
		// A quota still counts the old members. With these resources, the Pod fits wherever the check's Pod does.
		c.newContainer(target.Object).Resources,
		// A policy may require the member's own resources, such as its limits.
		target.Cluster.Spec.Resources,
	} {
		pod, err := c.firstMemberPod(ctx, target, resources)
		if err != nil {
			return nil, err
		}
		err = c.Client.Create(ctx, pod, client.DryRunAll)
		if err == nil {
			return pod, nil
		}
		if !helperpod.IsRejection(err) {
			return nil, fmt.Errorf("create a member's Pod in a dry run: %w", err)
		}
	}
	return nil, nil
}

// firstMemberPod returns the Pod that would download the target, for a dry run.
func (c *Checker) firstMemberPod(
	ctx context.Context, target Target, resources corev1.ResourceRequirements,
) (*corev1.Pod, error) {
	member := etcdoperator.NewMember(target.Cluster)
	member.Spec.Resources = resources
	member.Spec.Restore = &etcdv1alpha2.RestoreSpec{}
	member.Spec.Restore.Source.S3 = new(target.Object.Location())
	checks := preflight.Checks{Reader: c.Reader, Images: c.OperatorImages}
	return checks.PodForDryRun(ctx, member)
}
