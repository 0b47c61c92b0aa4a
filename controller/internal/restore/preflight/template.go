package preflight

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

// memberCountResource is the name under which a ResourceQuota limits the number of EtcdMembers.
const memberCountResource = "count/etcdmembers.etcd-operator.cozystack.io"

// memberTemplate predicts the Pods and claims that the operator would create for members. It holds the facts that a
// member's spec does not have.
type memberTemplate struct {
	images etcdoperator.Images
	// storageClass is the class of a claim whose member names no class.
	storageClass string
	// priorityClass is the default PriorityClass. The operator sets none, so its Pods get the default.
	priorityClass string
}

// podTemplateOf returns a template without a StorageClass, so it can predict only Pods. If a Pod is running, the
// template takes its PriorityClass and, unless c.Images names one, its image repository.
func (c *Checks) podTemplateOf(ctx context.Context, running []corev1.Pod) (memberTemplate, error) {
	var template memberTemplate
	if c.Images != nil {
		images, err := c.Images(ctx)
		if err != nil {
			return memberTemplate{}, err
		}
		template.images = images
	}

	if len(running) > 0 {
		template.priorityClass = running[0].Spec.PriorityClassName
		if template.images.EtcdRepository == "" {
			template.images.EtcdRepository = etcdoperator.Repository(&running[0])
		}
	}
	return template, nil
}

// PodForDryRun returns a member's Pod, with the name under which the controller may create it in a dry run.
func (c *Checks) PodForDryRun(ctx context.Context, member *etcdv1alpha2.EtcdMember) (*corev1.Pod, error) {
	running, err := c.memberPods(ctx, member.Namespace, member.Spec.ClusterName)
	if err != nil {
		return nil, err
	}
	template, err := c.podTemplateOf(ctx, running)
	if err != nil {
		return nil, err
	}

	pod := etcdoperator.MemberPod(member, template.images)
	pod.GenerateName = dryRunName
	return pod, nil
}

// templateOf returns a template for Pods and claims.
func (c *Checks) templateOf(
	ctx context.Context, storage etcdv1alpha2.StorageSpec, existing Objects,
) (memberTemplate, error) {
	template, err := c.podTemplateOf(ctx, existing.Pods)
	if err != nil {
		return memberTemplate{}, err
	}

	switch {
	case storage.StorageClassName != nil:
		template.storageClass = *storage.StorageClassName
	case usesVolumes(storage):
		template.storageClass, err = c.defaultClass(ctx, storageClassOf(existing.Claims))
		if err != nil {
			return memberTemplate{}, err
		}
	}
	return template, nil
}

// usesVolumes reports whether members keep their data on persistent volumes, and not in memory.
func usesVolumes(storage etcdv1alpha2.StorageSpec) bool { return storage.Medium == "" }

// claimOf returns the claim that the operator would create for a member, or nil if the member needs none.
func claimOf(member *etcdv1alpha2.EtcdMember) *corev1.PersistentVolumeClaim {
	if !usesVolumes(member.Spec.Storage) {
		return nil
	}
	return etcdoperator.MemberClaim(member)
}

func (t memberTemplate) pod(member *etcdv1alpha2.EtcdMember) corev1.Pod {
	pod := etcdoperator.MemberPod(member, t.images)
	pod.Spec.PriorityClassName = t.priorityClass
	return *pod
}

func (t memberTemplate) claim(storage etcdv1alpha2.StorageSpec) corev1.PersistentVolumeClaim {
	class := ptr.Deref(storage.StorageClassName, t.storageClass)
	return corev1.PersistentVolumeClaim{
		Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: &class,
			Resources: corev1.VolumeResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceStorage: storage.Size},
			},
		},
	}
}

// members returns the objects of n members that have the spec of the given member.
func (t memberTemplate) members(member *etcdv1alpha2.EtcdMember, n int) Objects {
	objects := Objects{
		Pods:   slices.Repeat([]corev1.Pod{t.pod(member)}, n),
		Counts: map[corev1.ResourceName]int64{memberCountResource: int64(n)},
	}
	if usesVolumes(member.Spec.Storage) {
		objects.Claims = slices.Repeat([]corev1.PersistentVolumeClaim{t.claim(member.Spec.Storage)}, n)
	}
	return objects
}

// restoredCluster returns the objects of a cluster that starts from a snapshot.
func (t memberTemplate) restoredCluster(cluster *etcdv1alpha2.EtcdCluster) Objects {
	member := etcdoperator.NewMember(cluster)
	replicas := rolloutdiff.Replicas(cluster.Spec)
	objects := t.members(member, replicas)
	objects.Counts = objectCounts(replicas)

	if replicas > 0 {
		// Only the first member's Pod has the init container that restores the snapshot.
		member.Spec.Restore = &etcdv1alpha2.RestoreSpec{}
		objects.Pods[0] = t.pod(member)
	}
	return objects
}

// ClusterObjects returns the objects of a cluster that starts from a snapshot, given the default StorageClass and
// PriorityClass.
func ClusterObjects(spec etcdv1alpha2.EtcdClusterSpec, class, priority string) Objects {
	cluster := &etcdv1alpha2.EtcdCluster{Name: "etcd", Spec: spec}
	template := memberTemplate{storageClass: class, priorityClass: priority}
	return template.restoredCluster(cluster)
}

// objectCounts returns the numbers of a cluster's objects other than Pods and claims.
func objectCounts(members int) map[corev1.ResourceName]int64 {
	const servicesPerCluster = 2
	return map[corev1.ResourceName]int64{
		corev1.ResourceServices:                         servicesPerCluster,
		"count/services":                                servicesPerCluster,
		"count/poddisruptionbudgets.policy":             1,
		"count/etcdclusters.etcd-operator.cozystack.io": 1,
		memberCountResource:                             int64(members),
	}
}
