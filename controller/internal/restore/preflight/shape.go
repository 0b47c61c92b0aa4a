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

// RestoreContainer is the init container in which the first member unpacks the snapshot.
const RestoreContainer = "restore"

// restoreResources are what the etcd-operator gives that container, whatever the EtcdCluster says: no limits.
var restoreResources = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("50m"), corev1.ResourceMemory: resource.MustParse("64Mi")}

// Members are the objects of a cluster that starts from a snapshot. Class is the StorageClass that claims get which name none. Priority is the PriorityClass that
// Pods get, as the operator names none.
func Members(spec etcdv1alpha2.EtcdClusterSpec, class, priority string) Objects {
	replicas := int(ptr.Deref(spec.Replicas, defaultReplicas))
	member := corev1.Pod{Spec: corev1.PodSpec{
		PriorityClassName: priority, Containers: []corev1.Container{{Name: "etcd", Resources: spec.Resources}},
	}}
	o := Objects{Pods: slices.Repeat([]corev1.Pod{member}, replicas), Counts: Counts(replicas)}
	if replicas > 0 {
		o.Pods[0].Spec.InitContainers = []corev1.Container{{Name: RestoreContainer, Resources: corev1.ResourceRequirements{Requests: restoreResources}}}
	}
	if spec.Storage.Medium == "" {
		o.Claims = slices.Repeat([]corev1.PersistentVolumeClaim{{Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: ptr.To(ptr.Deref(spec.Storage.StorageClassName, class)),
			Resources:        corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: spec.Storage.Size}},
		}}}, replicas)
	}
	return o
}

// Counts are the other objects of a cluster with that many members.
func Counts(members int) map[corev1.ResourceName]int64 {
	return map[corev1.ResourceName]int64{
		corev1.ResourceServices: 2, "count/services": 2, "count/poddisruptionbudgets.policy": 1,
		"count/etcdclusters.etcd-operator.cozystack.io": 1, "count/etcdmembers.etcd-operator.cozystack.io": int64(members),
	}
}

func title(c *corev1.Container) string {
	if c.Name == RestoreContainer {
		return fmt.Sprintf("the etcd-operator's init container %q", c.Name)
	}
	return fmt.Sprintf("container %q", c.Name)
}

// remedy ends a message about a container that an item of a LimitRange forbids.
func remedy(c *corev1.Container) string {
	if c.Name == RestoreContainer {
		return "its requests are fixed, and its limits the defaults of the LimitRange, so change the item"
	}
	return "change spec.resources of the EtcdCluster, or the item"
}
