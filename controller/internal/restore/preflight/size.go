package preflight

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// SizeRefusal returns why the namespace would not admit a volume of the cluster's size for each member, or "".
func (c *Checks) SizeRefusal(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster) (string, error) {
	limits, err := c.LimitsOf(ctx, cluster.Namespace)
	if err != nil {
		return "", err
	}
	limits.KeepOnly(corev1.ResourceStorage)
	const clusterIsLive = true
	return c.Refusal(ctx, limits, cluster, clusterIsLive)
}

// KeepOnly removes the quotas on other resources. For storage, it keeps only the LimitRange items for volume
// claims. For any other resource, it drops those items.
func (l Limits) KeepOnly(resource corev1.ResourceName) {
	for i := range l.Quotas {
		hard := l.Quotas[i].Status.Hard
		for name := range hard {
			// The dot keeps "requests.ephemeral-storage" apart from "requests.storage".
			if !strings.HasSuffix("."+string(name), "."+string(resource)) {
				delete(hard, name)
			}
		}
	}

	unrelated := func(item corev1.LimitRangeItem) bool {
		isForVolumeClaims := item.Type == corev1.LimitTypePersistentVolumeClaim
		if resource == corev1.ResourceStorage {
			return !isForVolumeClaims
		}
		return isForVolumeClaims
	}
	for i := range l.Ranges {
		spec := &l.Ranges[i].Spec
		spec.Limits = slices.DeleteFunc(spec.Limits, unrelated)
	}
}
