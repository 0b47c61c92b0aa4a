package preflight

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// NotExpandable explains why a volume cannot be expanded, or returns an empty string.
func NotExpandable(ctx context.Context, reader client.Reader, claim *corev1.PersistentVolumeClaim) (string, error) {
	if ptr.Deref(claim.Spec.StorageClassName, "") == "" {
		return fmt.Sprintf("PersistentVolumeClaim %s has no StorageClass, so its volume cannot be expanded", claim.Name), nil
	}
	name, class := *claim.Spec.StorageClassName, &storagev1.StorageClass{}
	err := reader.Get(ctx, client.ObjectKey{Name: name}, class)
	switch {
	case apierrors.IsNotFound(err):
		return fmt.Sprintf("StorageClass %q of PersistentVolumeClaim %s does not exist, so its volume cannot be expanded", name, claim.Name), nil
	case err != nil:
		return "", fmt.Errorf("read StorageClass %q: %w", name, err)
	case !ptr.Deref(class.AllowVolumeExpansion, false):
		return fmt.Sprintf("StorageClass %q does not allow volume expansion (allowVolumeExpansion)", name), nil
	case class.Provisioner == NoProvisioner: // even with allowVolumeExpansion
		return fmt.Sprintf("volumes of StorageClass %q are provisioned manually (%s) and cannot be expanded", name, NoProvisioner), nil
	}
	return "", nil
}
