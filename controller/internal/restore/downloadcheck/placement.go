package downloadcheck

import (
	"maps"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

var (
	// networkAnnotation matches the annotations of Cozystack's VPCs, Multus, Kube-OVN, OVN-Kubernetes, Calico, Cilium
	// and Spiderpool.
	networkAnnotation = regexp.MustCompile(`^(.+\.)?(sdn\.cozystack\.io|cni\.cncf\.io|multus-cni\.io|ovn\.org|` +
		`projectcalico\.org|cilium\.io|spidernet\.io|ovn\.kubernetes\.io)/|\.kubernetes\.io/logical_switch$`)
	// fixedAddress matches the annotations that claim one address, which a running member still holds.
	fixedAddress = regexp.MustCompile(`/(ip_address|mac_address|ipAddrs|ipAddrsNoIpam|hwAddr)$`)
)

// placeLike keeps a Pod on the nodes that can run a member, because other nodes may have other routes to the store.
// It leaves out the rules about other Pods: the running members would keep the Pod from every such node.
func placeLike(pod, member *corev1.Pod, cluster *etcdv1alpha2.EtcdCluster) {
	placement := etcdv1alpha2.PlacementOf(&member.Spec)
	placement.TopologySpreadConstraints = nil
	if placement.Affinity != nil && placement.Affinity.NodeAffinity != nil {
		placement.Affinity = &corev1.Affinity{NodeAffinity: placement.Affinity.NodeAffinity}
	} else {
		placement.Affinity = nil
	}
	// Admission adds the ServiceAccount's Secrets to this Pod in the same way.
	placement.ImagePullSecrets = slices.Clone(cluster.Spec.ImagePullSecrets)

	etcdv1alpha2.SetPlacement(&pod.Spec, placement)
	pod.Spec.NodeSelector = maps.Clone(member.Spec.NodeSelector)
}

// podAnnotations returns the annotations of a member. Any of them may select its network.
func podAnnotations(member *corev1.Pod) map[string]string {
	annotations := maps.Clone(member.Annotations)
	maps.DeleteFunc(annotations, func(name, _ string) bool { return fixedAddress.MatchString(name) })
	return annotations
}

// withNetworkAnnotationsOnly returns a copy of a member's Pod without the annotations that are not known to select a
// network. Those may ask for a sidecar, which the check's Pod must not have.
func withNetworkAnnotationsOnly(member *corev1.Pod) *corev1.Pod {
	member = member.DeepCopy()
	maps.DeleteFunc(member.Annotations, func(name, _ string) bool { return !networkAnnotation.MatchString(name) })
	return member
}
