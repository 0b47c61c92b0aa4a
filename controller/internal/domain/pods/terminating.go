package pods

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups="",resources=nodes,verbs=get

const (
	// TerminationSlack is how long a Pod may outlast its grace period before it counts as stuck.
	TerminationSlack = time.Minute
	// StartingSlack replaces it for a Pod that is still starting. The kubelet first finishes the start, which includes
	// pulling the images, and only then stops the Pod.
	StartingSlack = 10 * time.Minute
)

// StuckTerminating explains why a Pod does not, or would not, terminate when deleted. It is empty if no obstacle is
// known.
func StuckTerminating(ctx context.Context, reader client.Reader, pod *corev1.Pod, now time.Time) (string, error) {
	if terminationOverdue(pod, now) {
		return fmt.Sprintf("it should have terminated at %s on node %q",
			text.Time(pod.DeletionTimestamp.Time), pod.Spec.NodeName), nil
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

// terminationOverdue reports whether a deleted Pod should be gone by now.
func terminationOverdue(pod *corev1.Pod, now time.Time) bool {
	if pod.DeletionTimestamp == nil {
		return false
	}
	due := pod.DeletionTimestamp.Time
	starting := pod.Status.Phase == corev1.PodPending && pod.Spec.NodeName != ""
	if starting && len(pod.Finalizers) == 0 {
		return now.Sub(due) > StartingSlack
	}

	// If the start has ended after the deletion, the kubelet has begun to stop the Pod only then.
	for _, container := range pod.Status.ContainerStatuses {
		if running := container.State.Running; running != nil && running.StartedAt.After(due) {
			due = running.StartedAt.Time
		}
	}
	return now.Sub(due) > TerminationSlack
}

// Ended reports whether a Pod is in a final phase. The kubelet never restarts such a Pod, and the etcd operator does
// not replace it.
func Ended(pod *corev1.Pod) bool {
	if pod == nil {
		return false
	}
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// HoldsTerminatingClaim reports whether a claim is being deleted, and stays only for as long as this Pod does. Either
// may be nil. A Pod that has ended does not count, because nothing can use the volume through it any more.
func HoldsTerminatingClaim(pod *corev1.Pod, claim *corev1.PersistentVolumeClaim) bool {
	if pod == nil || claim == nil || claim.DeletionTimestamp.IsZero() {
		return false
	}
	return pod.Spec.NodeName != "" && !Ended(pod)
}
