// Package helperpod builds, creates, finds and deletes the short-lived Pods that the controller runs in a tenant's
// namespace: volume readers, download checks and the writers of temporary claims.
package helperpod

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Policy names the ValidatingAdmissionPolicy that confines the Pods that the controller creates. The permission to
// create Pods has no RBAC marker, because the chart grants it only together with that policy.
const Policy = "etcd-volume-reader.cozy-etcd.io"

// ErrUnconfined means that no Pod was created, because Policy is not active.
var ErrUnconfined = errors.New("the controller creates no Pods while ValidatingAdmissionPolicy " + Policy +
	" is not active; upgrade the chart etcd-controller")

// Create creates a Pod, but only while Policy is active. It adds those of the controller's image pull Secrets that
// exist in the Pod's namespace.
func Create(
	ctx context.Context, reader client.Reader, writer client.Writer, pod *corev1.Pod, pullSecrets []string,
) error {
	pod = pod.DeepCopy()
	if err := pods.AddPullSecrets(ctx, reader, pod, pullSecrets); err != nil {
		return err
	}
	err := cozystack.CheckPodPolicy(ctx, writer, Policy, pod)
	if errors.Is(err, cozystack.ErrPolicyInactive) {
		return ErrUnconfined
	}
	if err != nil {
		return err
	}
	return writer.Create(ctx, pod)
}

// IsRejection reports whether the API server would refuse the same write again.
func IsRejection(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
}

// Find returns the Pod with this name, or nil. The cache would not find it, because it has only the operator's Pods.
func Find(ctx context.Context, reader deps.Uncached, namespace, name string) (*corev1.Pod, error) {
	pod := &corev1.Pod{}
	err := reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, pod)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read Pod %s: %w", name, err)
	}
	return pod, nil
}

// Delete deletes a Pod, but no later Pod of the same name.
func Delete(ctx context.Context, writer client.Writer, pod *corev1.Pod) error {
	err := writer.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}, actionlog.Quiet)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete Pod %s: %w", pod.Name, err)
	}
	return nil
}
