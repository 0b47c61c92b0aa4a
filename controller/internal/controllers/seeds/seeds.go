// Package seeds removes spec.restore from a seed once the seed has its own data. The seed is the first member of a
// restored cluster. The operator leaves the field set, so every later Pod of that member would need the S3 credentials
// and the restore image. Without them, the Pod could not start, for example after a node drain.
package seeds

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdmembers,verbs=patch

// recheck is how often a member is checked while its cluster has no ID. No watch reports that the ID was set.
const recheck = 30 * time.Second

// Reconciler reconciles EtcdMembers. It reads nothing from the RestoreJob or its saved state, so it also covers past
// restores.
type Reconciler struct {
	Client client.Client
	Reader client.Reader // uncached
	// Wrap optionally wraps every reconcile.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler
}

// SetupWithManager starts the watch, if the API server serves EtcdMembers.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	served, err := apis.Served(mgr.GetClient(), &etcdv1alpha2.EtcdMember{})
	if err != nil {
		return err
	}
	if !served {
		return nil
	}

	b := ctrl.NewControllerManagedBy(mgr).Named("seed").
		For(&etcdv1alpha2.EtcdMember{}, builder.WithPredicates(predicate.NewPredicateFuncs(func(o client.Object) bool {
			m, ok := o.(*etcdv1alpha2.EtcdMember)
			return ok && bootstrappedSeed(m)
		})))
	return ratelimit.Complete(b, controller.Options{}, r, r.Wrap)
}

// bootstrappedSeed reports whether a member that started from a snapshot is a ready voter. Until then it may need the
// snapshot again.
func bootstrappedSeed(m *etcdv1alpha2.EtcdMember) bool {
	if m.Spec.Restore == nil || !m.DeletionTimestamp.IsZero() {
		return false
	}
	return m.Status.IsVoter && meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady)
}

// Reconcile removes spec.restore from a member that no longer needs it.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	m := &etcdv1alpha2.EtcdMember{}
	if err := r.Reader.Get(ctx, req.NamespacedName, m); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !bootstrappedSeed(m) {
		return ctrl.Result{}, nil
	}

	cluster := &etcdv1alpha2.EtcdCluster{}
	key := types.NamespacedName{Namespace: m.Namespace, Name: m.Spec.ClusterName}
	if err := r.Reader.Get(ctx, key, cluster); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	inCurrentCluster := metav1.IsControlledBy(m, cluster) && cluster.DeletionTimestamp.IsZero()
	restoredByJob := cluster.Annotations[backupsv1alpha1.AnnotationRestoredBy] != ""
	if !inCurrentCluster || !restoredByJob {
		return ctrl.Result{}, nil
	}
	if cluster.Status.ClusterID == "" {
		// If the member had neither spec.restore nor a cluster ID, the operator would let a new Pod start an empty
		// cluster.
		return ctrl.Result{RequeueAfter: recheck}, nil
	}

	before := m.DeepCopy()
	m.Spec.Restore = nil
	err := r.Client.Patch(ctx, m, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}),
		client.FieldOwner(backupsv1alpha1.RestoreFieldManager))
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return ctrl.Result{}, nil // the member is gone, or its newer version triggers another reconcile
	}
	if err != nil {
		return ctrl.Result{}, fmt.Errorf("remove spec.restore from EtcdMember %s: %w", m.Name, err)
	}
	log.FromContext(ctx).Info("removed the snapshot reference from the member", "member", m.Name)
	return ctrl.Result{}, nil
}
