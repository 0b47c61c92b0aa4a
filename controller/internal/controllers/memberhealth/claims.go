package memberhealth

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumes"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups="",resources=persistentvolumeclaims,verbs=get;list;watch
// +kubebuilder:rbac:groups="",resources=persistentvolumes,verbs=get;list;patch
// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get

// ReasonVolumeRetained is the reason of an event on the EtcdCluster.
const ReasonVolumeRetained = "VolumeRetained"

// TerminatingClaims retains the volume of a member whose claim is being deleted. Only the member's Pod keeps such a
// claim, and the operator deletes that Pod once it has ended, as at a node's shutdown. volumes.Sweeper undoes this.
type TerminatingClaims struct {
	deps.Common
}

// SetupWithManager watches the metadata of the members' claims.
func (r *TerminatingClaims) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	terminating := predicate.NewPredicateFuncs(isTerminatingMemberClaim)
	b := ctrl.NewControllerManagedBy(mgr).Named("terminatingclaims").
		For(&corev1.PersistentVolumeClaim{}, builder.OnlyMetadata, builder.WithPredicates(terminating))
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: 4}, r, guard)
}

func isTerminatingMemberClaim(claim client.Object) bool {
	return !claim.GetDeletionTimestamp().IsZero() && belongsToMember(claim)
}

// Reconcile retains the volume of one claim, unless the claim is deleted together with its member.
func (r *TerminatingClaims) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	claim := &corev1.PersistentVolumeClaim{}
	if err := r.Uncached.Get(ctx, req.NamespacedName, claim); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !isTerminatingMemberClaim(claim) || claim.Spec.VolumeName == "" {
		return ctrl.Result{}, nil
	}
	cluster, err := r.remainingCluster(ctx, claim)
	if cluster == nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	pv, err := volumes.Bound(ctx, r.Uncached, claim.Spec.VolumeName, claim.UID)
	if pv == nil {
		return ctrl.Result{}, err
	}

	if changed, err := volumes.RetainForCluster(ctx, r.Client, pv, cluster); !changed || err != nil {
		return ctrl.Result{}, err
	}
	r.Events.Eventf(cluster, claim, corev1.EventTypeWarning, ReasonVolumeRetained, "RetainVolume",
		"PersistentVolumeClaim %s is being deleted. Its volume %s is retained until all members are ready on other "+
			"volumes. See %s", claim.Name, pv.Name, manual.ClaimTerminating)
	return ctrl.Result{}, nil
}

// remainingCluster returns the EtcdCluster of a claim's member. It returns nil if the member, the cluster or their
// namespace is being deleted. The deletion of a namespace may reach the claims first.
func (r *TerminatingClaims) remainingCluster(
	ctx context.Context, claim *corev1.PersistentVolumeClaim,
) (*unstructured.Unstructured, error) {
	member := &etcdv1alpha2.EtcdMember{}
	key := client.ObjectKey{Namespace: claim.Namespace, Name: metav1.GetControllerOf(claim).Name}
	if err := r.Uncached.Get(ctx, key, member); err != nil {
		return nil, err
	}
	cluster := etcdv1alpha2.WholeCluster()
	key.Name = member.Spec.ClusterName
	if err := r.Uncached.Get(ctx, key, cluster); err != nil {
		return nil, err
	}
	namespace := &corev1.Namespace{}
	if err := r.Uncached.Get(ctx, client.ObjectKey{Name: claim.Namespace}, namespace); err != nil {
		return nil, err
	}

	owned := metav1.IsControlledBy(claim, member) && metav1.IsControlledBy(member, cluster)
	remains := member.DeletionTimestamp.IsZero() && cluster.GetDeletionTimestamp().IsZero() &&
		namespace.DeletionTimestamp.IsZero()
	if !owned || !remains {
		return nil, nil
	}
	return cluster, nil
}
