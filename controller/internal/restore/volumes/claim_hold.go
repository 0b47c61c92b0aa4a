package volumes

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// claimHold is the value of AnnotationKeptForCluster. It keeps the volume of a member whose claim was deleted, until
// the cluster has the same data on other volumes. An expiry overrides it, whether a restore or a user has set that.
type claimHold struct {
	Namespace  string    `json:"namespace"`
	Cluster    string    `json:"cluster"`
	ClusterUID types.UID `json:"clusterUID"`
	// Lineage is the history of data that the volume has.
	Lineage string `json:"lineage"`
}

// RetainForCluster retains a bound volume of a cluster, whose claim is being deleted. It reports whether it has changed
// the volume. A volume that its owner retains is left alone.
func RetainForCluster(
	ctx context.Context, c client.Client, pv *corev1.PersistentVolume, cluster *unstructured.Unstructured,
) (bool, error) {
	labeled := pv.Labels[backupsv1alpha1.LabelKeptBy] != ""
	retained := pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain
	retainedByOwner := retained && !labeled
	alreadyHeld := retained && metav1.HasAnnotation(pv.ObjectMeta, backupsv1alpha1.AnnotationKeptForCluster)
	if retainedByOwner || alreadyHeld {
		return false, nil
	}

	before := pv.DeepCopy()
	// A restore that has retained the volume keeps its label. EndRestoreRetention hands the volume over.
	if !labeled || !retained {
		retain(pv, cluster.GetUID())
		removeExpiry(pv)
	}
	raw, _ := json.Marshal(claimHold{ //nolint:errchkjson // strings always encode
		Namespace:  cluster.GetNamespace(),
		Cluster:    cluster.GetName(),
		ClusterUID: cluster.GetUID(),
		Lineage:    lineage.OfCluster(cluster),
	})
	metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationKeptForCluster, string(raw))
	return true, Patch(ctx, c, pv, before)
}

// RetainedForCluster returns the volumes that RetainForCluster has retained, and that still name their deleted claim.
func RetainedForCluster(
	ctx context.Context, reader client.Reader, cluster types.UID,
) ([]corev1.PersistentVolume, error) {
	list := &corev1.PersistentVolumeList{}
	if err := reader.List(ctx, list, client.MatchingLabels{backupsv1alpha1.LabelKeptBy: string(cluster)}); err != nil {
		return nil, fmt.Errorf("list retained PersistentVolumes: %w", err)
	}
	return slices.DeleteFunc(list.Items, func(pv corev1.PersistentVolume) bool { return !hasSameClaim(&pv) }), nil
}

// EndRestoreRetention undoes SetRetained for a restore that has not deleted the cluster. A volume whose claim was
// deleted stays retained for that cluster.
func EndRestoreRetention(ctx context.Context, c client.Client, pv *corev1.PersistentVolume) error {
	if !metav1.HasAnnotation(pv.ObjectMeta, backupsv1alpha1.AnnotationKeptForCluster) {
		return release(ctx, c, pv)
	}
	// The Sweeper reports an invalid hold, and keeps the volume.
	held, _ := claimHoldOf(pv)
	before := pv.DeepCopy()
	pv.Labels[backupsv1alpha1.LabelKeptBy] = string(held.ClusterUID)
	removeExpiry(pv)
	return Patch(ctx, c, pv, before)
}

func claimHoldOf(pv *corev1.PersistentVolume) (claimHold, error) {
	const name = backupsv1alpha1.AnnotationKeptForCluster
	var held claimHold
	if err := json.Unmarshal([]byte(pv.Annotations[name]), &held); err != nil {
		return claimHold{}, fmt.Errorf("PersistentVolume %q has an invalid annotation %s, so it is kept until you set %s: %w",
			pv.Name, name, backupsv1alpha1.AnnotationKeptUntil, err)
	}
	return held, nil
}

// hasClaimHold reports whether the state of its cluster decides when a volume is released.
func hasClaimHold(pv *corev1.PersistentVolume) bool {
	return metav1.HasAnnotation(pv.ObjectMeta, backupsv1alpha1.AnnotationKeptForCluster) &&
		!metav1.HasAnnotation(pv.ObjectMeta, backupsv1alpha1.AnnotationKeptUntil)
}

// sweepClaimHold releases a volume once its cluster no longer needs it. If the cluster was deleted, the volume gets an
// expiry instead. A Replace without a safety snapshot has taken the volume over before it deleted the cluster.
func (s *Sweeper) sweepClaimHold(ctx context.Context, pv *corev1.PersistentVolume) error {
	if !hasSameClaim(pv) {
		return release(ctx, s.Client, pv) // A user has taken the volume, so it keeps its policy.
	}
	held, err := claimHoldOf(pv)
	if err != nil {
		return err
	}
	cluster, err := lineage.RunningCluster(ctx, s.Reader, held.Namespace, held.Cluster)
	if err != nil {
		return err
	}

	if cluster == nil || cluster.GetUID() != held.ClusterUID {
		before := pv.DeepCopy()
		expiry := s.Now().Add(checkpoint.DefaultVolumeRetention)
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, backupsv1alpha1.AnnotationKeptUntil, text.Time(expiry))
		return Patch(ctx, s.Client, pv, before)
	}
	if lostData := lineage.OfCluster(cluster) != held.Lineage; lostData {
		return nil
	}
	if repaired, err := s.isRepaired(ctx, cluster, pv.Spec.ClaimRef.Name); !repaired || err != nil {
		return err
	}
	cause := fmt.Sprintf("all members of EtcdCluster %s/%s are ready on other volumes", held.Namespace, held.Cluster)
	return release(actionlog.WithCause(ctx, cause), s.Client, pv)
}

// isRepaired reports whether a cluster has all its members, and each serves from a claim that is not being deleted.
//
// The member of the deleted claim must have been replaced. If it serves from a new claim of that name, it has not copied
// the data: operator v0.5.6 starts a restored cluster's first member from its old snapshot again.
func (s *Sweeper) isRepaired(ctx context.Context, raw *unstructured.Unstructured, deletedClaim string) (bool, error) {
	cluster, err := etcdv1alpha2.ClusterOf(raw)
	if err != nil {
		return false, err
	}
	all, err := members.List(ctx, s.Reader, cluster)
	if err != nil {
		return false, err
	}
	atRisk := func(m members.Member) bool {
		return !m.Serving() || m.Claim == nil || !m.Claim.DeletionTimestamp.IsZero() || m.Claim.Name == deletedClaim
	}
	complete := len(all) > 0 && len(all) >= rolloutdiff.Replicas(cluster.Spec)
	return complete && !slices.ContainsFunc(all, atRisk), nil
}
