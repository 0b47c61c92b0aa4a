package pods

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// AddPullSecrets adds those of the named image pull Secrets that exist in the Pod's namespace. Naming a missing Secret
// would do harm: a Pod that names any pull Secret does not get those of its ServiceAccount.
func AddPullSecrets(ctx context.Context, reader client.Reader, pod *corev1.Pod, names []string) error {
	for _, name := range names {
		reference := corev1.LocalObjectReference{Name: name}
		if slices.Contains(pod.Spec.ImagePullSecrets, reference) {
			continue
		}

		err := reader.Get(ctx, client.ObjectKey{Namespace: pod.Namespace, Name: name}, &corev1.Secret{})
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("read the image pull Secret %q: %w", name, err)
		}
		pod.Spec.ImagePullSecrets = append(pod.Spec.ImagePullSecrets, reference)
	}
	return nil
}
