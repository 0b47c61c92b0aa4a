package pods

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// +kubebuilder:rbac:groups="",resources=nodes,verbs=get

// Overtime is how long after its time of grace a Pod may still be there.
const Overtime = time.Minute

// StuckTerminating tells why a Pod does not end when it is deleted; empty where nothing speaks against it.
func StuckTerminating(ctx context.Context, reader client.Reader, pod *corev1.Pod, now time.Time) (string, error) {
	if at := pod.DeletionTimestamp; at != nil && now.Sub(at.Time) > Overtime {
		return fmt.Sprintf("it should have ended at %s on node %q", at.UTC().Format(time.RFC3339), pod.Spec.NodeName), nil
	}
	over := pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed // as one that was evicted: nobody asks its node
	if pod.Spec.NodeName == "" || over {
		return "", nil
	}
	node := &corev1.Node{}
	err := reader.Get(ctx, types.NamespacedName{Name: pod.Spec.NodeName}, node)
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) { // the Pods of a Node that is gone are removed, and a role may be older than this right
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read Node %q: %w", pod.Spec.NodeName, err)
	}
	dead := slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue
	})
	if !dead {
		return "", nil
	}
	return fmt.Sprintf("node %q is not ready", node.Name), nil
}
