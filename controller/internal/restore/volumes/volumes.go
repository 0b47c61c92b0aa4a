// Package volumes keeps the volumes of a cluster beyond it for a while.
package volumes

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// PriorPolicy is the reclaim policy that a volume had before any restore kept it. An earlier one that came to no deletion may have left its marks and its
// expiry on a volume of the live cluster.
func PriorPolicy(pv *corev1.PersistentVolume) string {
	if policy := pv.Annotations[backupsv1alpha1.AnnotationPriorPolicy]; policy != "" && pv.Labels[backupsv1alpha1.LabelKeptBy] != "" {
		return policy
	}
	return string(pv.Spec.PersistentVolumeReclaimPolicy)
}

// GiveBack removes our marks. The reclaim policy goes back to what it was as long as the volume is still the former claim's: one that somebody has bound
// anew has a policy that is theirs to choose.
func GiveBack(ctx context.Context, c client.Client, pv *corev1.PersistentVolume) error {
	before := pv.DeepCopy()
	if claim := pv.Spec.ClaimRef; claim != nil && string(claim.UID) == pv.Annotations[backupsv1alpha1.AnnotationKeptClaim] {
		if policy := corev1.PersistentVolumeReclaimPolicy(pv.Annotations[backupsv1alpha1.AnnotationPriorPolicy]); policy != "" {
			pv.Spec.PersistentVolumeReclaimPolicy = policy
		}
	}
	delete(pv.Labels, backupsv1alpha1.LabelKeptBy)
	for _, key := range []string{backupsv1alpha1.AnnotationKeptUntil, backupsv1alpha1.AnnotationPriorPolicy, backupsv1alpha1.AnnotationKeptClaim} {
		delete(pv.Annotations, key)
	}
	return PatchVolume(ctx, c, pv, before)
}

// PatchVolume changes exactly the volume that was read.
func PatchVolume(ctx context.Context, c client.Client, pv, before *corev1.PersistentVolume) error {
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	return statemachine.ClassifyAPIError(c.Patch(ctx, pv, patch, client.FieldOwner(fieldmanager.Restore)), backupsv1alpha1.ReasonVolumesNotKept, fmt.Sprintf("patch PersistentVolume %q", pv.Name))
}
