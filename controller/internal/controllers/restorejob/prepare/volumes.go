package prepare

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumes"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// VolumeRows keep the volumes of the live cluster, one at a time, before it is deleted.
var VolumeRows = []step.Row{
	statemachine.On("IntendKeepVolumes", func(s state.Observed) bool { return s.Volumes.Wanted && !s.Volumes.Intended }, intendKeep),
	statemachine.On("KeepVolume", func(s state.Observed) bool { return len(s.Volumes.Loose) > 0 }, keepVolume),
}

func intendKeep(state.Observed) step.Decision {
	return step.Intend(ActionIntendKeep, backupsv1alpha1.ReasonSuspending, "listing the volumes that outlive the cluster")
}

func keepVolume(s state.Observed) step.Decision {
	return step.Do(ActionKeepVolume, backupsv1alpha1.ReasonSuspending, "keeping volume %s beyond the cluster", s.Volumes.Loose[0])
}

// intendKeep records the volumes behind the members' claims with their reclaim policies, and until when they are kept.
func (w Preparing) intendKeep(ctx context.Context) error {
	claims := &corev1.PersistentVolumeClaimList{}
	if err := w.Reader.List(ctx, claims, client.InNamespace(w.Job.Namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: w.Application()}); err != nil {
		return fmt.Errorf("list PersistentVolumeClaims: %w", err)
	}
	w.Checkpoint.Volumes = nil
	for i := range claims.Items {
		claim := &claims.Items[i]
		if c := metav1.GetControllerOf(claim); c == nil || c.Kind != "EtcdMember" || claim.Spec.VolumeName == "" {
			continue
		}
		pv := &corev1.PersistentVolume{}
		err := w.Reader.Get(ctx, types.NamespacedName{Name: claim.Spec.VolumeName}, pv)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("read PersistentVolume %q: %w", claim.Spec.VolumeName, err)
		}
		if ref := pv.Spec.ClaimRef; ref == nil || ref.UID != claim.UID {
			continue
		}
		w.Checkpoint.Volumes = append(w.Checkpoint.Volumes, checkpoint.Volume{Name: pv.Name, ClaimUID: claim.UID, Policy: volumes.PriorPolicy(pv)})
	}
	until := metav1.NewTime(w.Now().Add(world.Seconds(w.Checkpoint.KeepVolumesSeconds)))
	w.Checkpoint.KeptUntil = &until
	w.Checkpoint.Intend(checkpoint.StepKeep, w.Now())
	return w.Records.Save(ctx, w.Checkpoint)
}

func (w Preparing) keepVolume(ctx context.Context) error {
	for _, v := range w.Checkpoint.Volumes {
		if v.Name != w.Seen.Volumes.Loose[0] {
			continue
		}
		for i := range w.Volumes {
			if w.Volumes[i].Name == v.Name {
				return w.markKept(ctx, &w.Volumes[i], v)
			}
		}
	}
	return fault.Conflictf(backupsv1alpha1.ReasonRetrying, "PersistentVolume %q vanished meanwhile", w.Seen.Volumes.Loose[0])
}

// markKept writes policy, expiry and what was before in one patch, so that a volume can be given back without any record.
func (w Preparing) markKept(ctx context.Context, pv *corev1.PersistentVolume, v checkpoint.Volume) error {
	before := pv.DeepCopy()
	metav1.SetMetaDataLabel(&pv.ObjectMeta, backupsv1alpha1.LabelKeptBy, string(w.Job.UID))
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationKeptUntil, w.Checkpoint.KeptUntil.UTC().Format(time.RFC3339))
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationPriorPolicy, v.Policy)
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationKeptClaim, string(v.ClaimUID))
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
	return volumes.PatchVolume(ctx, w.Client, pv, before)
}
