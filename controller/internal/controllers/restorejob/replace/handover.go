package replace

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// +kubebuilder:rbac:groups="",resources=pods,verbs=get;patch

// handOverAPIServer hands the next Pod from its ReplicaSet to the Deployment; see kamaji.Handover. If the patch fails,
// the Pod is evicted without a replacement.
func handOverAPIServer(ctx context.Context, rc *steps.Context) error {
	server := nextAPIServer(rc)
	if err := rc.CheckAPIServer(ctx, server.Namespace+"/"+server.ControlPlane); err != nil {
		return saveRefusal(ctx, rc, server, err)
	}
	pod, err := podControlledBy(ctx, rc, server, "ReplicaSet")
	if err != nil || pod == nil {
		return err
	}
	deployment := &appsv1.Deployment{}
	key := client.ObjectKey{Namespace: server.Namespace, Name: server.ControlPlane}
	if err := rc.Uncached.Get(ctx, key, deployment); err != nil {
		return fmt.Errorf("read Deployment %s: %w", key, err)
	}

	server.Handover = &kamaji.Handover{At: metav1.NewTime(rc.Now()), ReplicaSet: *metav1.GetControllerOf(pod)}
	// An earlier refusal has ended, and must not use up the replacement's time.
	server.Since = nil
	server.Message = ""
	if err := rc.SaveCheckpoint(ctx); err != nil {
		return err
	}

	owner := metav1.NewControllerRef(deployment, appsv1.SchemeGroupVersion.WithKind("Deployment"))
	err = setController(ctx, rc, pod, *owner)
	if err == nil || apierrors.IsConflict(err) {
		return err
	}
	log.FromContext(ctx).Error(err, "cannot start the replacement Pod first", "pod", server.QualifiedName())
	// The intent stays, because a patch that has timed out may still have been stored.
	server.EvictFirst = true
	return rc.SaveCheckpoint(ctx)
}

// handBackAPIServer ends a handover. If the Pod cannot return to its ReplicaSet, it is evicted.
func handBackAPIServer(ctx context.Context, rc *steps.Context) error {
	server := rc.Checkpoint.APIServerRestart.HandedOver()
	pod, err := podControlledBy(ctx, rc, server, "Deployment")
	if err != nil {
		return err
	}
	if pod != nil {
		err := setController(ctx, rc, pod, server.Handover.ReplicaSet)
		if apierrors.IsConflict(err) {
			return err
		}
		if err != nil && evict(ctx, rc, server) != nil {
			return fmt.Errorf("cannot evict Pod %s, or hand it back to its ReplicaSet: %w. "+
				"Allow that update, or run: kubectl -n %s delete pod %s",
				server.QualifiedName(), err, server.Namespace, server.Name)
		}
	}

	server.Handover = nil
	return rc.SaveCheckpoint(ctx)
}

// podControlledBy reads an API server's Pod. It returns nil if the Pod is gone or terminating, or if its controller is
// of another kind.
func podControlledBy(
	ctx context.Context, rc *steps.Context, server *kamaji.APIServerPod, kind string,
) (*corev1.Pod, error) {
	pod := &corev1.Pod{}
	if err := rc.Uncached.Get(ctx, client.ObjectKey{Namespace: server.Namespace, Name: server.Name}, pod); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	gone := pod.UID != server.UID || !pod.DeletionTimestamp.IsZero()
	if gone || !kamaji.ControlledBy(pod, kind) {
		return nil, nil
	}
	return pod, nil
}

// setController replaces a Pod's controller reference.
func setController(ctx context.Context, rc *steps.Context, pod *corev1.Pod, owner metav1.OwnerReference) error {
	patch := client.MergeFromWithOptions(pod.DeepCopy(), client.MergeFromWithOptimisticLock{})
	// The admission plugin OwnerReferencesPermissionEnforcement would require another permission for this field.
	owner.BlockOwnerDeletion = nil
	*metav1.GetControllerOfNoCopy(pod) = owner
	return rc.Client.Patch(ctx, pod, patch)
}
