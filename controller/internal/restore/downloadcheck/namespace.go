package downloadcheck

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
)

// bypassAntiAffinity assigns the Pod to a member's node if that member's required anti-affinity selects the Pod. The
// scheduler would keep the Pod away from such members, and would find no node if every node has one. An assigned Pod
// skips the scheduler, and the kubelet ignores anti-affinity.
func (c *Checker) bypassAntiAffinity(ctx context.Context, pod *corev1.Pod) error {
	members := &corev1.PodList{}
	ofCluster := client.MatchingLabels{etcdv1alpha2.LabelCluster: pod.Labels[etcdv1alpha2.LabelCluster]}
	if err := c.Reader.List(ctx, members, client.InNamespace(pod.Namespace), ofCluster); err != nil {
		return fmt.Errorf("list the members' Pods: %w", err)
	}

	var host *corev1.Pod
	for i := range members.Items {
		member := &members.Items[i]
		occupiesNode := member.Spec.NodeName != "" && !pods.Ended(member)
		if !occupiesNode || !repels(member, pod) {
			continue
		}
		// Prefer a ready member, because its node is known to work. Any member will do otherwise, since none is ready
		// under an alarm or without a quorum.
		if host == nil || pods.Serving(member) {
			host = member
		}
	}
	if host == nil {
		return nil
	}

	pod.Spec.NodeName = host.Spec.NodeName
	// The kubelet would reject the Pod if the cluster's placement has changed since the member was scheduled.
	pod.Spec.Affinity = nil
	pod.Spec.NodeSelector = nil
	pod.Spec.Tolerations = append(pod.Spec.Tolerations, host.Spec.Tolerations...)
	return nil
}

// repels reports whether a required anti-affinity term of a member selects the Pod.
func repels(member, pod *corev1.Pod) bool {
	affinity := member.Spec.Affinity
	if affinity == nil || affinity.PodAntiAffinity == nil {
		return false
	}
	selectsPod := func(term corev1.PodAffinityTerm) bool {
		selector, err := metav1.LabelSelectorAsSelector(term.LabelSelector)
		return err == nil && selector.Matches(labels.Set(pod.Labels))
	}
	return slices.ContainsFunc(affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution, selectsPod)
}
