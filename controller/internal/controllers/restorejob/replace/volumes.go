package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumes"
)

// +kubebuilder:rbac:groups="",resources=persistentvolumes,verbs=get;list;patch

// KeepVolumesRules retain the volumes of the live cluster, one at a time. They do so for the option
// keepOldVolumes, and if no safety snapshot can be taken.
var KeepVolumesRules = []steps.Rule{
	{
		Name: "ListVolumes",
		When: func(s state.Observed) bool { return s.Volumes.Wanted && !s.Volumes.Intended },
		Then: func(state.Observed) steps.Decision {
			return steps.Persist("ListVolumes", listVolumes, backupsv1alpha1.ReasonSuspending,
				"listing the volumes to retain")
		},
	},
	{
		Name: "KeepVolume",
		When: func(s state.Observed) bool { return len(s.Volumes.Pending) > 0 },
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("KeepVolume", retainNextVolume, backupsv1alpha1.ReasonSuspending,
				"retaining volume %s", s.Volumes.Pending[0])
		},
	},
}

// ReleaseVolumesRules give the retained volumes their previous reclaim policy back if the cluster is not deleted after
// all.
var ReleaseVolumesRules = []steps.Rule{
	{
		Name: "ReleaseVolumes",
		When: volumesKeptNeedlessly,
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("ReleaseVolumes", releaseNextVolume, backupsv1alpha1.ReasonResuming,
				"resetting the reclaim policy of the volumes: %s", strings.Join(s.Volumes.Kept, ", "))
		},
	},
}

func volumesKeptNeedlessly(s state.Observed) bool {
	// Decided means that the outcome is recorded.
	endedWithoutDeletion := state.Decided(s) && !s.Checkpoint.HasIntent(checkpoint.StepDelete)
	return endedWithoutDeletion && len(s.Volumes.Kept) > 0
}

// ObserveVolumes reads the volumes that the checkpoint lists. It notes which of them this job has retained, and which
// are still pending. It reads none once the restore has saved the intent to delete the cluster.
func ObserveVolumes(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	progress := &rc.State.Volumes
	// PreviousUID is empty if no cluster existed before the restore, and so no volumes either.
	progress.Wanted = cp.VolumeRetention() > 0 && cp.PreviousUID != ""
	progress.Intended = cp.HasIntent(checkpoint.StepRetainVolumes)
	if !progress.Intended {
		return nil
	}
	progress.Until = cp.RetainedUntil.Time

	for _, listed := range cp.Volumes {
		if cp.HasIntent(checkpoint.StepDelete) {
			progress.Kept = append(progress.Kept, listed.Name)
			continue
		}
		pv, err := volumes.Bound(ctx, rc.Uncached, listed.Name, listed.ClaimUID)
		if err != nil {
			return err
		}
		if pv == nil {
			continue
		}
		rc.Volumes = append(rc.Volumes, *pv)

		labeled := keptByJob(pv, rc.Job.UID)
		retained := pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain
		if labeled {
			progress.Kept = append(progress.Kept, listed.Name)
		}
		if !labeled || !retained {
			progress.Pending = append(progress.Pending, listed.Name)
		}
	}
	return nil
}

// keptByJob reports whether a volume's label says that the given RestoreJob has retained it.
func keptByJob(pv *corev1.PersistentVolume, job types.UID) bool {
	return pv.Labels[backupsv1alpha1.LabelKeptBy] == string(job)
}

// listVolumes saves the intent to retain the members' volumes. It also saves their current reclaim policies and when
// the retention ends.
func listVolumes(ctx context.Context, rc *steps.Context) error {
	listed, err := memberVolumes(ctx, rc)
	if err != nil {
		return err
	}

	cp := rc.Checkpoint
	cp.Volumes = listed
	cp.RetainedUntil = new(metav1.NewTime(rc.Now().Add(cp.VolumeRetention())))
	cp.SetIntent(checkpoint.StepRetainVolumes, rc.Now())
	return rc.SaveCheckpoint(ctx)
}

// memberVolumes returns the volumes that are bound to the members' claims, and those that have outlasted their claims.
func memberVolumes(ctx context.Context, rc *steps.Context) ([]checkpoint.Volume, error) {
	claims := &corev1.PersistentVolumeClaimList{}
	if err := rc.ListOfCluster(ctx, claims); err != nil {
		return nil, fmt.Errorf("list PersistentVolumeClaims: %w", err)
	}

	all, err := volumes.RetainedForCluster(ctx, rc.Uncached, rc.Checkpoint.PreviousUID)
	if err != nil {
		return nil, err
	}
	for i := range claims.Items {
		claim := &claims.Items[i]
		listed := slices.ContainsFunc(all, func(pv corev1.PersistentVolume) bool { return pv.Name == claim.Spec.VolumeName })
		if !controlledByMember(claim) || claim.Spec.VolumeName == "" || listed {
			continue
		}
		pv, err := volumes.Bound(ctx, rc.Uncached, claim.Spec.VolumeName, claim.UID)
		if err != nil {
			return nil, err
		}
		if pv != nil {
			all = append(all, *pv)
		}
	}

	var bound []checkpoint.Volume
	for i := range all {
		pv := &all[i]
		bound = append(bound, checkpoint.Volume{
			Name:     pv.Name,
			ClaimUID: pv.Spec.ClaimRef.UID,
			Policy:   volumes.OriginalReclaimPolicy(pv),
		})
	}
	return bound, nil
}

// retainNextVolume sets the reclaim policy of one volume to Retain. The same patch stores the expiry, the hold and the
// previous policy on the volume, so that the volume can be released without a checkpoint.
func retainNextVolume(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	name := rc.State.Volumes.Pending[0]

	// ObserveVolumes has read the volume, so the search succeeds.
	pvIndex := slices.IndexFunc(rc.Volumes, func(pv corev1.PersistentVolume) bool { return pv.Name == name })
	pv := &rc.Volumes[pvIndex]

	before := pv.DeepCopy()
	volumes.SetRetained(pv, rc.Job.UID, cp.RetainedUntil.Time)
	volumes.SetHold(pv, cp.Application, cp.PreviousUID)
	return withDiscardAdvice(cp, volumes.Patch(ctx, rc.Client, pv, before))
}

// releaseNextVolume undoes retainNextVolume for one volume.
func releaseNextVolume(ctx context.Context, rc *steps.Context) error {
	for i := range rc.Volumes {
		if pv := &rc.Volumes[i]; keptByJob(pv, rc.Job.UID) {
			return volumes.EndRestoreRetention(ctx, rc.Client, pv)
		}
	}
	return nil
}
