package preflight

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

// SnapshotPodRefusal tries the Pod of a snapshot in a dry run. It returns the API server's refusal, or "" if it finds
// none that would last. byQuota means that a ResourceQuota has no space for the Pod.
func (c *Checks) SnapshotPodRefusal(
	ctx context.Context, namespace, cluster, endpoint string,
) (refusal string, byQuota bool) {
	template, err := c.podTemplateOf(ctx, nil)
	if err != nil {
		return "", false
	}
	pod := etcdoperator.SnapshotAgent.Pod(namespace, endpoint)
	pod.Labels[etcdv1alpha2.LabelCluster] = cluster
	agent := etcdoperator.SnapshotAgent.ContainerOf(pod)
	agent.Image = cmp.Or(template.images.Operator, agent.Image)
	// This is the only limit that the operator sets.
	agent.Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("256Mi")}

	verdict, err := c.dryRun(ctx, Limits{}, pod)
	denied := verdict.outcome == refused || verdict.outcome == overQuota
	if err != nil || !denied {
		return "", false
	}
	return verdict.message, verdict.outcome == overQuota
}
