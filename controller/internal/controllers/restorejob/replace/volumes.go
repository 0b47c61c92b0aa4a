package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumes"
)

// +kubebuilder:rbac:groups="",resources=persistentvolumes,verbs=get;list;patch

// KeepVolumesRules retain the volumes of the live cluster, one at a time, for the option keepOldVolumes.
var KeepVolumesRules = []steps.Rule{
	{Name: "ListVolumes",
		When: func(s state.Observed) bool { return s.Volumes.Wanted && !s.Volumes.Intended },
		Then: func(state.Observed) steps.Decision {
			return steps.Persist("ListVolumes", listVolumes, backupsv1alpha1.ReasonSuspending,
				"listing the volumes to retain")
		}},
	{Name: "KeepVolume",
		When: func(s state.Observed) bool { return len(s.Volumes.Pending) > 0 },
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("KeepVolume", keepVolume, backupsv1alpha1.ReasonSuspending, "retaining volume %s",
				s.Volumes.Pending[0])
		}},
}

// ReleaseVolumesRules undo that if the cluster is not deleted after all.
var ReleaseVolumesRules = []steps.Rule{
	{Name: "ReleaseVolumes", When: volumesKeptNeedlessly, Then: func(s state.Observed) steps.Decision {
		return steps.Do("ReleaseVolumes", releaseVolume, backupsv1alpha1.ReasonResuming,
			"resetting the reclaim policy of the volumes: %s", strings.Join(s.Volumes.Kept, ", "))
	}},
}

func volumesKeptNeedlessly(s state.Observed) bool {
	return state.Decided(s) && !s.Checkpoint.DeleteIntended && len(s.Volumes.Kept) > 0
}

// ObserveVolumes reads the recorded volumes, unless the cluster is being deleted or was.
func ObserveVolumes(ctx context.Context, rc *steps.Context) error {
	f, cp := &rc.State.Volumes, rc.Checkpoint
	f.Wanted, f.Intended = cp.KeepVolumesSeconds > 0 && cp.PreviousUID != "", cp.HasIntent(checkpoint.StepRetainVolumes)
	if !f.Intended || cp.HasIntent(checkpoint.StepDelete) {
		return nil
	}
	for _, v := range cp.Volumes {
		pv, err := boundVolume(ctx, rc, v.Name, v.ClaimUID)
		if err != nil {
			return err
		}
		if pv == nil {
			continue
		}
		rc.Volumes = append(rc.Volumes, *pv)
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

// boundVolume returns a PersistentVolume, or nil if it is gone or no longer bound to the claim.
func boundVolume(ctx context.Context, rc *steps.Context, name string, claim types.UID) (*corev1.PersistentVolume, error) {
	pv := &corev1.PersistentVolume{}
	if err := rc.Reader.Get(ctx, types.NamespacedName{Name: name}, pv); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read PersistentVolume %q: %w", name, err)
	}
	if pv.Spec.ClaimRef == nil || pv.Spec.ClaimRef.UID != claim {
		return nil, nil
	}
	return pv, nil
}

// listVolumes records the members' volumes, their reclaim policies and the expiry.
func listVolumes(ctx context.Context, rc *steps.Context) error {
	claims := &corev1.PersistentVolumeClaimList{}
	if err := rc.ListOfCluster(ctx, claims); err != nil {
		return fmt.Errorf("list PersistentVolumeClaims: %w", err)
	}
	rc.Checkpoint.Volumes = nil
	for i := range claims.Items {
		claim := &claims.Items[i]
		if c := metav1.GetControllerOf(claim); c == nil || c.Kind != "EtcdMember" || claim.Spec.VolumeName == "" {
			continue
		}
		pv, err := boundVolume(ctx, rc, claim.Spec.VolumeName, claim.UID)
		if err != nil {
			return err
		}
		if pv != nil {
			rc.Checkpoint.Volumes = append(rc.Checkpoint.Volumes,
				checkpoint.Volume{Name: pv.Name, ClaimUID: claim.UID, Policy: volumes.OriginalReclaimPolicy(pv)})
		}
	}
	until := metav1.NewTime(rc.Now().Add(time.Duration(rc.Checkpoint.KeepVolumesSeconds) * time.Second))
	rc.Checkpoint.RetainedUntil = &until
	rc.Checkpoint.SetIntent(checkpoint.StepRetainVolumes, rc.Now())
	return rc.SaveCheckpoint(ctx)
}

// keepVolume sets the policy, the expiry and the previous policy in one patch, so that the volume can be released without a checkpoint.
func keepVolume(ctx context.Context, rc *steps.Context) error {
	name := rc.State.Volumes.Pending[0]
	pv := &rc.Volumes[slices.IndexFunc(rc.Volumes, func(pv corev1.PersistentVolume) bool { return pv.Name == name })]
	v := rc.Checkpoint.Volumes[slices.IndexFunc(rc.Checkpoint.Volumes, func(v checkpoint.Volume) bool { return v.Name == name })]
	before := pv.DeepCopy()
	metav1.SetMetaDataLabel(&pv.ObjectMeta, backupsv1alpha1.LabelKeptBy, string(rc.Job.UID))
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationKeptUntil, rc.Checkpoint.RetainedUntil.UTC().Format(time.RFC3339))
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationPriorPolicy, v.Policy)
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationKeptClaim, string(v.ClaimUID))
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
	return volumes.Patch(ctx, rc.Client, pv, before)
}

func releaseVolume(ctx context.Context, rc *steps.Context) error {
	for i := range rc.Volumes {
		if pv := &rc.Volumes[i]; pv.Labels[backupsv1alpha1.LabelKeptBy] == string(rc.Job.UID) {
			return volumes.Release(ctx, rc.Client, pv)
		}
	}
	return nil
}
