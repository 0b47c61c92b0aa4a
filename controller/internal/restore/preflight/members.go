package preflight

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// defaultReplicas is the operator's default of spec.replicas.
const defaultReplicas = 3

// restoreContainer is the init container in which the first member unpacks the snapshot.
const restoreContainer = "restore"

// restoreResources are the fixed requests of that container. The etcd-operator sets no limits on it.
var restoreResources = corev1.ResourceList{
	corev1.ResourceCPU: resource.MustParse("50m"), corev1.ResourceMemory: resource.MustParse("64Mi"),
}

// ClusterObjects returns the objects of a cluster that starts from a snapshot. class is the default StorageClass, and priority the
// default PriorityClass, because the operator sets none.
func ClusterObjects(spec etcdv1alpha2.EtcdClusterSpec, class, priority string) Objects {
	replicas := int(ptr.Deref(spec.Replicas, defaultReplicas))
	member := corev1.Pod{Spec: corev1.PodSpec{
		PriorityClassName: priority, Containers: []corev1.Container{{Name: "etcd", Resources: spec.Resources}},
	}}
	o := Objects{Pods: slices.Repeat([]corev1.Pod{member}, replicas), Counts: objectCounts(replicas)}
	if replicas > 0 {
		o.Pods[0].Spec.InitContainers = []corev1.Container{
			{Name: restoreContainer, Resources: corev1.ResourceRequirements{Requests: restoreResources}},
		}
	}
	if spec.Storage.Medium == "" {
		o.Claims = slices.Repeat([]corev1.PersistentVolumeClaim{{Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: ptr.To(ptr.Deref(spec.Storage.StorageClassName, class)),
			Resources:        corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: spec.Storage.Size}},
		}}}, replicas)
	}
	return o
}

// objectCounts returns the numbers of a cluster's objects other than Pods and claims.
func objectCounts(members int) map[corev1.ResourceName]int64 {
	return map[corev1.ResourceName]int64{
		corev1.ResourceServices: 2, "count/services": 2, "count/poddisruptionbudgets.policy": 1,
		"count/etcdclusters.etcd-operator.cozystack.io": 1, "count/etcdmembers.etcd-operator.cozystack.io": int64(members),
	}
}

func describe(c *corev1.Container) string {
	if c.Name == restoreContainer {
		return fmt.Sprintf("the etcd-operator's init container %q", c.Name)
	}
	return fmt.Sprintf("container %q", c.Name)
}

// remedy returns the advice for a container that violates an item of a LimitRange.
func remedy(c *corev1.Container) string {
	if c.Name == restoreContainer {
		return "its requests are fixed and its limits are the LimitRange's defaults, so change the item"
	}
	return "change spec.resources of the EtcdCluster, or the item"
}
