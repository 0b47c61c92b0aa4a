package restorejob

import (
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumes"
)

// +kubebuilder:rbac:groups="",resources=persistentvolumes,verbs=get;list;patch

// keepVolumesRules retain the volumes of the live cluster, one at a time, for the option keepOldVolumes.
var keepVolumesRules = []rule{
	{Name: "ListVolumes",
		When: func(s state.Observed) bool { return s.Volumes.Wanted && !s.Volumes.Intended },
		Then: func(state.Observed) decision {
			return persist(actionListVolumes, backupsv1alpha1.ReasonSuspending, "listing the volumes to retain")
		}},
	{Name: "KeepVolume",
		When: func(s state.Observed) bool { return len(s.Volumes.Pending) > 0 },
		Then: func(s state.Observed) decision {
			return do(actionKeepVolume, backupsv1alpha1.ReasonSuspending, "retaining volume %s", s.Volumes.Pending[0])
		}},
}

// releaseVolumesRules undo that if the cluster is not deleted after all.
var releaseVolumesRules = []rule{
	{Name: "ReleaseVolumes", When: volumesKeptNeedlessly, Then: func(s state.Observed) decision {
		return do(actionReleaseVolumes, backupsv1alpha1.ReasonResuming, "resetting the reclaim policy of the volumes: %s",
			strings.Join(s.Volumes.Kept, ", "))
	}},
}

var (
	actionListVolumes    = action{Name: "ListVolumes", Do: (*reconcileContext).listVolumes}
	actionKeepVolume     = action{Name: "KeepVolume", Do: (*reconcileContext).keepVolume}
	actionReleaseVolumes = action{Name: "ReleaseVolumes", Do: (*reconcileContext).releaseVolume}
)

func volumesKeptNeedlessly(s state.Observed) bool {
	return state.Decided(s) && !s.Checkpoint.DeleteIntended && len(s.Volumes.Kept) > 0
}

// observeVolumes reads the recorded volumes, unless the cluster is being deleted or was.
func (rc *reconcileContext) observeVolumes(ctx context.Context) error {
	f, cp := &rc.State.Volumes, rc.Checkpoint
	f.Wanted, f.Intended = cp.KeepVolumesSeconds > 0 && cp.PreviousUID != "", cp.HasIntent(checkpoint.StepRetainVolumes)
	if !f.Intended || cp.HasIntent(checkpoint.StepDelete) {
		return nil
	}
	for _, v := range cp.Volumes {
		pv := corev1.PersistentVolume{}
		err := rc.Reader.Get(ctx, types.NamespacedName{Name: v.Name}, &pv)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("read PersistentVolume %q: %w", v.Name, err)
		}
		if claim := pv.Spec.ClaimRef; claim == nil || claim.UID != v.ClaimUID {
			continue // it is bound to another claim now
		}
		rc.Volumes = append(rc.Volumes, pv)
		if pv.Labels[backupsv1alpha1.LabelKeptBy] == string(rc.Job.UID) {
			f.Kept = append(f.Kept, v.Name)
		}
		if pv.Labels[backupsv1alpha1.LabelKeptBy] != string(rc.Job.UID) ||
			pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain {
			f.Pending = append(f.Pending, v.Name)
		}
	}
	return nil
}

// listVolumes records the members' volumes, their reclaim policies and the expiry.
func (rc *reconcileContext) listVolumes(ctx context.Context) error {
	claims := &corev1.PersistentVolumeClaimList{}
	if err := rc.listOfCluster(ctx, claims); err != nil {
		return fmt.Errorf("list PersistentVolumeClaims: %w", err)
	}
	rc.Checkpoint.Volumes = nil
	for i := range claims.Items {
		claim := &claims.Items[i]
		if c := metav1.GetControllerOf(claim); c == nil || c.Kind != "EtcdMember" || claim.Spec.VolumeName == "" {
			continue
		}
		pv := &corev1.PersistentVolume{}
		err := rc.Reader.Get(ctx, types.NamespacedName{Name: claim.Spec.VolumeName}, pv)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("read PersistentVolume %q: %w", claim.Spec.VolumeName, err)
		}
		if ref := pv.Spec.ClaimRef; ref == nil || ref.UID != claim.UID {
			continue
		}
		rc.Checkpoint.Volumes = append(rc.Checkpoint.Volumes,
			checkpoint.Volume{Name: pv.Name, ClaimUID: claim.UID, Policy: volumes.OriginalReclaimPolicy(pv)})
	}
	until := metav1.NewTime(rc.Now().Add(seconds(rc.Checkpoint.KeepVolumesSeconds)))
	rc.Checkpoint.RetainedUntil = &until
	rc.Checkpoint.SetIntent(checkpoint.StepRetainVolumes, rc.Now())
	return rc.saveCheckpoint(ctx)
}

func (rc *reconcileContext) keepVolume(ctx context.Context) error {
	for _, v := range rc.Checkpoint.Volumes {
		if v.Name != rc.State.Volumes.Pending[0] {
			continue
		}
		for i := range rc.Volumes {
			if rc.Volumes[i].Name == v.Name {
				return rc.retainVolume(ctx, &rc.Volumes[i], v)
			}
		}
	}
	return fault.Conflictf(backupsv1alpha1.ReasonRetrying, "PersistentVolume %q was deleted meanwhile", rc.State.Volumes.Pending[0])
}

// retainVolume sets the policy, the expiry and the previous policy in one patch, so that the volume can be released without a checkpoint.
func (rc *reconcileContext) retainVolume(ctx context.Context, pv *corev1.PersistentVolume, v checkpoint.Volume) error {
	before := pv.DeepCopy()
	metav1.SetMetaDataLabel(&pv.ObjectMeta, backupsv1alpha1.LabelKeptBy, string(rc.Job.UID))
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationKeptUntil, rc.Checkpoint.RetainedUntil.UTC().Format(time.RFC3339))
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationPriorPolicy, v.Policy)
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationKeptClaim, string(v.ClaimUID))
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
	return volumes.Patch(ctx, rc.Client, pv, before)
}

func (rc *reconcileContext) releaseVolume(ctx context.Context) error {
	for i := range rc.Volumes {
		if pv := &rc.Volumes[i]; pv.Labels[backupsv1alpha1.LabelKeptBy] == string(rc.Job.UID) {
			return volumes.Release(ctx, rc.Client, pv)
		}
	}
	return nil
}
