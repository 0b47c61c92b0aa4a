package pods

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// +kubebuilder:rbac:groups="",resources=nodes,verbs=get

// TerminationSlack is how long a Pod may outlast its grace period before it counts as stuck.
const TerminationSlack = time.Minute

// StuckTerminating explains why a Pod does not, or would not, terminate when deleted. It is empty if no obstacle is
// known.
func StuckTerminating(ctx context.Context, reader client.Reader, pod *corev1.Pod, now time.Time) (string, error) {
	if at := pod.DeletionTimestamp; at != nil && now.Sub(at.Time) > TerminationSlack {
		return fmt.Sprintf("it should have terminated at %s on node %q",
			at.UTC().Format(time.RFC3339), pod.Spec.NodeName), nil
	}
	if pod.Spec.NodeName == "" || Ended(pod) {
		return "", nil // such a Pod is deleted without involving a node
	}

	node := &corev1.Node{}
	err := reader.Get(ctx, types.NamespacedName{Name: pod.Spec.NodeName}, node)
	// Neither error shows an obstacle. The Pods of a deleted Node are garbage-collected. Forbidden means only that an
	// older ClusterRole lacks the permission to read Nodes.
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read Node %q: %w", pod.Spec.NodeName, err)
	}
	if !notReady(node) {
		return "", nil
	}
	return fmt.Sprintf("node %q is not ready", node.Name), nil
}

// Ended reports whether a Pod is in a final phase. The kubelet never restarts such a Pod, and the etcd operator does
// not replace it.
func Ended(pod *corev1.Pod) bool {
	if pod == nil {
		return false
	}
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}
