package preflight

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

const (
	restoreContainer = etcdoperator.RestoreContainer
	memberCount      = "count/etcdmembers.etcd-operator.cozystack.io"
)

// template is what a member's spec does not say about its Pod and claim.
type template struct {
	images etcdoperator.Images
	// class is the StorageClass, and priority the default PriorityClass, because the operator sets none.
	class, priority string
}

func (t template) pod(m *etcdv1alpha2.EtcdMember) corev1.Pod {
	pod := etcdoperator.MemberPod(m, t.images)
	pod.Spec.PriorityClassName = t.priority
	return *pod
}

// members returns the objects of n members like m.
func (t template) members(m *etcdv1alpha2.EtcdMember, n int) Objects {
	o := Objects{Pods: slices.Repeat([]corev1.Pod{t.pod(m)}, n), Counts: map[corev1.ResourceName]int64{memberCount: int64(n)}}
	if storage := m.Spec.Storage; storage.Medium == "" {
		o.Claims = slices.Repeat([]corev1.PersistentVolumeClaim{{Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: ptr.To(ptr.Deref(storage.StorageClassName, t.class)),
			Resources:        corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: storage.Size}},
		}}}, n)
	}
	return o
}

// restored returns the objects of a cluster that starts from a snapshot.
func (t template) restored(cluster *etcdv1alpha2.EtcdCluster) Objects {
	m, replicas := etcdoperator.NewMember(cluster), specdiff.Replicas(cluster.Spec)
	o := t.members(m, replicas)
	if o.Counts = objectCounts(replicas); replicas > 0 {
		m.Spec.Restore = &etcdv1alpha2.RestoreSpec{}
		o.Pods[0] = t.pod(m)
	}
	return o
}

// ClusterObjects returns the objects of a cluster that starts from a snapshot, given the default StorageClass and PriorityClass.
func ClusterObjects(spec etcdv1alpha2.EtcdClusterSpec, class, priority string) Objects {
	cluster := &etcdv1alpha2.EtcdCluster{ObjectMeta: metav1.ObjectMeta{Name: "etcd"}, Spec: spec}
	return template{class: class, priority: priority}.restored(cluster)
}

// objectsOf returns the Pods and claims that members have.
func objectsOf(members ...specdiff.Member) (o Objects) {
	for _, m := range members {
		if m.Pod != nil {
			o.Pods = append(o.Pods, *m.Pod)
		}
		if m.Claim != nil {
			o.Claims = append(o.Claims, *m.Claim)
		}
	}
	return o
}

// Members returns a cluster's members. For a Pod that lacks the resources of its member's or the cluster's spec, a dry run shows whether
// admission is the cause, so that a restart would change nothing.
func (c *Checks) Members(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster) ([]specdiff.Member, error) {
	members, err := specdiff.Members(ctx, c.Reader, cluster)
	for i := 0; i < len(members) && err == nil; i++ {
		err = c.For(cluster.Annotations).compareWithAdmitted(ctx, &members[i], cluster.Spec.Resources)
	}
	return members, err
}

// compareWithAdmitted sets Adjusted and Equivalent. If the dry run returns no Pod, as under a full quota, only a Pod that has at least the
// resources of its member counts as adjusted, and no edit counts as cancelled.
func (c *Checks) compareWithAdmitted(ctx context.Context, m *specdiff.Member, wanted corev1.ResourceRequirements) error {
	if own := m.Spec.Resources; !m.HasResources(own) {
		result, same, err := c.dryRunWith(ctx, *m, own)
		m.Adjusted = same || result != admitted && result != untried && hasAtLeast(m.Pod, own)
		if err != nil || !m.Adjusted {
			return err
		}
	}
	if m.Pod == nil || m.HasResources(wanted) {
		return nil
	}
	_, same, err := c.dryRunWith(ctx, *m, wanted)
	if same {
		m.Equivalent = &wanted
	}
	return err
}

// dryRunWith reports whether a member's next Pod would have the resources of the running one, if its spec had the given ones.
func (c *Checks) dryRunWith(ctx context.Context, m specdiff.Member, resources corev1.ResourceRequirements) (outcome, bool, error) {
	t, err := c.podTemplateOf(ctx, objectsOf(m).Pods)
	if err != nil {
		return untried, false, err
	}
	next := m.DeepCopy()
	next.Spec.Resources = resources
	v, err := c.dryRun(ctx, Limits{}, new(t.pod(next)))
	return v.outcome, v.outcome == admitted && m.RunsLike(specdiff.Member{Pod: &v.pod}), err
}

// hasAtLeast reports whether no request or limit of a Pod's etcd container is below the wanted one.
func hasAtLeast(pod *corev1.Pod, want corev1.ResourceRequirements) bool {
	covers := func(has, want corev1.ResourceList) bool {
		for name, amount := range want {
			if amount.Cmp(has[name]) > 0 {
				return false
			}
		}
		return true
	}
	return slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool {
		return c.Name == etcdoperator.EtcdContainer && covers(c.Resources.Requests, want.Requests) && covers(c.Resources.Limits, want.Limits)
	})
}

// objectCounts returns the numbers of a cluster's objects other than Pods and claims.
func objectCounts(members int) map[corev1.ResourceName]int64 {
	return map[corev1.ResourceName]int64{
		corev1.ResourceServices: 2, "count/services": 2, "count/poddisruptionbudgets.policy": 1,
		"count/etcdclusters.etcd-operator.cozystack.io": 1, memberCount: int64(members),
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
