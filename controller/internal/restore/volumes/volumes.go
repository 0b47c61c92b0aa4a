// Package volumes retains the PersistentVolumes of a replaced cluster, and those whose claims were deleted, for a
// limited time.
//
// A restore retains a volume by setting its reclaim policy to Retain. The label LabelKeptBy then has the RestoreJob's
// UID, and annotations have the prior policy, the UID of the claim, and the time at which the retention expires. A hold
// suspends that expiry until a restore has succeeded.
//
// The volume of a deleted claim is retained in the same way. Its label has the UID of the EtcdCluster, and it has a
// claimHold instead of an expiry.
package volumes

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// OriginalReclaimPolicy returns the reclaim policy that a volume had before any restore retained it. The current policy
// may differ even on a volume of the running cluster: an earlier restore may have retained the volume, and then ended
// before it deleted the cluster.
func OriginalReclaimPolicy(pv *corev1.PersistentVolume) string {
	retained := pv.Labels[backupsv1alpha1.LabelKeptBy] != ""
	priorPolicy := pv.Annotations[backupsv1alpha1.AnnotationPriorPolicy]
	if retained && priorPolicy != "" {
		return priorPolicy
	}
	return string(pv.Spec.PersistentVolumeReclaimPolicy)
}

// Bound returns a PersistentVolume, or nil if it is gone or no longer bound to the claim.
func Bound(
	ctx context.Context, reader client.Reader, name string, claim types.UID,
) (*corev1.PersistentVolume, error) {
	pv := &corev1.PersistentVolume{}
	err := reader.Get(ctx, types.NamespacedName{Name: name}, pv)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read PersistentVolume %q: %w", name, err)
	}
	if pv.Spec.ClaimRef == nil || pv.Spec.ClaimRef.UID != claim {
		return nil, nil
	}
	return pv, nil
}

// SetRetained changes a bound volume in memory, so that a job retains it until the given time.
func SetRetained(pv *corev1.PersistentVolume, job types.UID, until time.Time) {
	retain(pv, job)
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationKeptUntil, text.Time(until))
}

func retain(pv *corev1.PersistentVolume, keeper types.UID) {
	priorPolicy := OriginalReclaimPolicy(pv)
	metav1.SetMetaDataLabel(&pv.ObjectMeta, backupsv1alpha1.LabelKeptBy, string(keeper))
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationPriorPolicy, priorPolicy)
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationKeptClaim, string(pv.Spec.ClaimRef.UID))
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
}

// hasSameClaim reports whether a retained volume still names the claim that it had when it was retained.
func hasSameClaim(pv *corev1.PersistentVolume) bool {
	claim := pv.Spec.ClaimRef
	return claim != nil && string(claim.UID) == pv.Annotations[backupsv1alpha1.AnnotationKeptClaim]
}

func removeExpiry(pv *corev1.PersistentVolume) {
	delete(pv.Annotations, backupsv1alpha1.AnnotationKeptUntil)
	delete(pv.Annotations, backupsv1alpha1.AnnotationKeptForRestore)
}

// release ends the retention of a volume. It removes the label and the annotations, and sets the reclaim policy back.
// If the volume no longer belongs to its original claim, it keeps its current policy.
func release(ctx context.Context, c client.Client, pv *corev1.PersistentVolume) error {
	before := pv.DeepCopy()

	priorPolicy := pv.Annotations[backupsv1alpha1.AnnotationPriorPolicy]
	if hasSameClaim(pv) && priorPolicy != "" {
		pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimPolicy(priorPolicy)
	}
	delete(pv.Labels, backupsv1alpha1.LabelKeptBy)
	removeExpiry(pv)
	delete(pv.Annotations, backupsv1alpha1.AnnotationKeptForCluster)
	delete(pv.Annotations, backupsv1alpha1.AnnotationPriorPolicy)
	delete(pv.Annotations, backupsv1alpha1.AnnotationKeptClaim)
	if err := Patch(ctx, c, pv, before); err != nil {
		return err
	}

	// A change of the policy is logged as a disruptive action, because Kubernetes now deletes the volume if its claim
	// is gone.
	if policy := pv.Spec.PersistentVolumeReclaimPolicy; policy != before.Spec.PersistentVolumeReclaimPolicy {
		target := actionlog.Object("PersistentVolume", pv)
		message := fmt.Sprintf("set the reclaim policy of %s back to %s", target, policy)
		claimName := pv.Spec.ClaimRef.Namespace + "/" + pv.Spec.ClaimRef.Name
		actionlog.Log(ctx, actionlog.ReleaseVolume, target, message, "claim", claimName)
	}
	return nil
}

// Patch patches a volume with an optimistic lock.
func Patch(ctx context.Context, c client.Client, pv, before *corev1.PersistentVolume) error {
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	err := c.Patch(ctx, pv, patch, client.FieldOwner(backupsv1alpha1.RestoreFieldManager))
	return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonVolumesNotKept,
		fmt.Sprintf("patch PersistentVolume %q", pv.Name))
}

// SweepInterval is the time between two sweeps. It is short compared with the retention, which lasts hours or days.
const SweepInterval = 5 * time.Minute

// Sweeper releases the volumes whose retention has expired. It decides from each volume's own label and annotations,
// and from the EtcdCluster, so it needs neither the RestoreJob nor its checkpoint.
type Sweeper struct {
	Client client.Client
	Reader deps.Uncached
	Now    func() time.Time
}

// Sweep processes all retained volumes once. An error with one volume does not stop the others, and Sweep returns the
// last such error.
func (s *Sweeper) Sweep(ctx context.Context) error {
	retained := &corev1.PersistentVolumeList{}
	if err := s.Reader.List(ctx, retained, client.HasLabels{backupsv1alpha1.LabelKeptBy}); err != nil {
		return fmt.Errorf("list retained PersistentVolumes: %w", err)
	}

	var lastErr error
	for i := range retained.Items {
		err := s.sweepVolume(ctx, &retained.Items[i])
		// After a conflict, the next sweep tries again with the current volume.
		if err != nil && fault.ClassOf(err) != fault.Conflict {
			lastErr = err
		}
	}
	return lastErr
}

// sweepVolume releases a volume if it has no hold, and has expired.
func (s *Sweeper) sweepVolume(ctx context.Context, pv *corev1.PersistentVolume) error {
	if hasClaimHold(pv) {
		return s.sweepClaimHold(ctx, pv)
	}
	if held, err := s.updateHold(ctx, pv); held || err != nil {
		return err
	}

	expiry, err := spelling.Clock{}.Time(pv.Annotations[backupsv1alpha1.AnnotationKeptUntil])
	if err != nil {
		log.FromContext(ctx).Info("a retained volume has no valid expiry: remove its label or set its annotation",
			"volume", pv.Name,
			"label", backupsv1alpha1.LabelKeptBy,
			"annotation", backupsv1alpha1.AnnotationKeptUntil)
		return nil //nolint:nilerr // Only a user can correct the annotation.
	}
	if s.Now().Before(expiry) {
		return nil
	}

	cause := fmt.Sprintf("it was retained for the RestoreJob or EtcdCluster with UID %s until %s",
		pv.Labels[backupsv1alpha1.LabelKeptBy], text.Time(expiry))
	return release(actionlog.WithCause(ctx, cause), s.Client, pv)
}
