package kamaji

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
)

// An API server closes its port at once, but serves its open watches until it is killed, by default after 30 seconds.
// The kubelet keeps the grace period with which it has begun to stop a Pod. So this controller deletes the Pods while
// the scale-down is still on its way from the Deployment to the ReplicaSet.
//
// If it is too early, the ReplicaSet creates replacements, and deletes them a moment later.

// +kubebuilder:rbac:groups="",resources=pods,verbs=delete

// endWatchesFlag makes an API server end its watches when it stops.
const endWatchesFlag = "--shutdown-watch-termination-grace-period"

// deletionTimeout is short, because a job may stop many control planes.
const deletionTimeout = 2 * time.Second

// deletedWhileStarting reports whether a Pod was deleted with a long grace period that a second deletion can still
// shorten. The kubelet first finishes starting such a Pod, whose new containers may then not stop until they are killed.
func deletedWhileStarting(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodPending && ptr.Deref(pod.DeletionGracePeriodSeconds, 0) > pods.ShortGraceSeconds
}

// ShortenGracePeriods deletes those Pods again that were deleted while they started.
func (s Scaler) ShortenGracePeriods(ctx context.Context, p *ControlPlane) {
	s.deletePods(ctx, p, deletedWhileStarting)
}

// waitsForWatches reports whether a Pod is not deleted yet, and would keep serving its watches when it is.
func waitsForWatches(pod *corev1.Pod) bool {
	for _, container := range pod.Spec.Containers {
		if slices.ContainsFunc(container.Args, func(arg string) bool { return strings.HasPrefix(arg, endWatchesFlag) }) {
			return false
		}
	}
	return pod.DeletionTimestamp.IsZero()
}

func (s Scaler) deletePods(ctx context.Context, p *ControlPlane, selects func(*corev1.Pod) bool) {
	var selected []*corev1.Pod
	for _, pod := range p.pods {
		if selects(pod) {
			selected = append(selected, pod)
		}
	}
	pods.StopQuickly(ctx, s.Client, selected, deletionTimeout)
}
