// Package volumes retains the PersistentVolumes of a replaced cluster for a limited time.
package volumes

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// OriginalReclaimPolicy returns a volume's reclaim policy from before any restore retained it. An earlier restore that ended before
// the deletion may have left its metadata on a volume of the live cluster.
func OriginalReclaimPolicy(pv *corev1.PersistentVolume) string {
	if policy := pv.Annotations[backupsv1alpha1.AnnotationPriorPolicy]; policy != "" && pv.Labels[backupsv1alpha1.LabelKeptBy] != "" {
		return policy
	}
	return string(pv.Spec.PersistentVolumeReclaimPolicy)
}

// Release removes our label and annotations, and restores the reclaim policy if the volume still belongs to the previous claim. A
// volume that was bound to another claim keeps its policy.
func Release(ctx context.Context, c client.Client, pv *corev1.PersistentVolume) error {
	before := pv.DeepCopy()
	if claim := pv.Spec.ClaimRef; claim != nil && string(claim.UID) == pv.Annotations[backupsv1alpha1.AnnotationKeptClaim] {
		if policy := corev1.PersistentVolumeReclaimPolicy(pv.Annotations[backupsv1alpha1.AnnotationPriorPolicy]); policy != "" {
			pv.Spec.PersistentVolumeReclaimPolicy = policy
		}
	}
	delete(pv.Labels, backupsv1alpha1.LabelKeptBy)
	delete(pv.Annotations, backupsv1alpha1.AnnotationKeptUntil)
	delete(pv.Annotations, backupsv1alpha1.AnnotationPriorPolicy)
	delete(pv.Annotations, backupsv1alpha1.AnnotationKeptClaim)
	if err := Patch(ctx, c, pv, before); err != nil {
		return err
	}
	if policy := pv.Spec.PersistentVolumeReclaimPolicy; policy != before.Spec.PersistentVolumeReclaimPolicy {
		// Kubernetes now deletes a volume whose claim is gone.
		target := actionlog.Object("PersistentVolume", pv)
		actionlog.Log(ctx, actionlog.ReleaseVolume, target, fmt.Sprintf("set the reclaim policy of %s back to %s", target, policy),
			"claim", pv.Spec.ClaimRef.Namespace+"/"+pv.Spec.ClaimRef.Name)
	}
	return nil
}

// Patch patches a volume with an optimistic lock.
func Patch(ctx context.Context, c client.Client, pv, before *corev1.PersistentVolume) error {
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	err := c.Patch(ctx, pv, patch, client.FieldOwner(fieldmanager.Restore))
	return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonVolumesNotKept, fmt.Sprintf("patch PersistentVolume %q", pv.Name))
}

// SweepInterval is short compared with the retention, which lasts hours or days.
const SweepInterval = 5 * time.Minute

// Sweeper releases volumes whose retention has expired. It reads only the volume's metadata, so it needs neither job nor checkpoint.
type Sweeper struct {
	Client client.Client
	Reader client.Reader // uncached
	Now    func() time.Time
}

// Sweep processes all retained volumes once. An error in one does not stop the others.
func (s *Sweeper) Sweep(ctx context.Context) error {
	retained := &corev1.PersistentVolumeList{}
	if err := s.Reader.List(ctx, retained, client.HasLabels{backupsv1alpha1.LabelKeptBy}); err != nil {
		return fmt.Errorf("list retained PersistentVolumes: %w", err)
	}
	var failed error
	for i := range retained.Items {
		pv := &retained.Items[i]
		until, err := spelling.Clock{}.Time(pv.Annotations[backupsv1alpha1.AnnotationKeptUntil])
		if err != nil {
			log.FromContext(ctx).Info("a retained volume has no valid expiry: remove its label or set its annotation", "volume", pv.Name,
				"label", backupsv1alpha1.LabelKeptBy, "annotation", backupsv1alpha1.AnnotationKeptUntil)
			continue
		}
		if s.Now().Before(until) {
			continue
		}
		cause := fmt.Sprintf("the RestoreJob with UID %s retained it until %s",
			pv.Labels[backupsv1alpha1.LabelKeptBy], until.Format(time.RFC3339))
		if err := Release(actionlog.WithCause(ctx, cause), s.Client, pv); err != nil && fault.ClassOf(err) != fault.Conflict {
			failed = err
		}
	}
	return failed
}
