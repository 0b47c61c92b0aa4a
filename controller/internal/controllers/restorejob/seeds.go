package restorejob

import (
	"context"
	"fmt"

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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdmembers,verbs=patch

// Seeds takes the source of a restore off the first member once that stands on its own data. The operator leaves it there, and each later Pod of the member would
// need the credentials Secret and the operator's image for restores again: without one of them, a drained node would be the end of it. All that this needs
// stands on the objects, so it also looks after restores of long ago.
type Seeds struct {
	Client client.Client
	Reader client.Reader // uncached
	// Wrap, where set, goes around every reconcile.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler
}

// SetupWithManager starts the watch, where the API server serves EtcdMembers.
func (s *Seeds) SetupWithManager(mgr ctrl.Manager) error {
	there, err := served(mgr, &etcdv1alpha2.EtcdMember{})
	if err != nil || !there {
		return err
	}
	var inner reconcile.Reconciler = s
	if s.Wrap != nil {
		inner = s.Wrap(s)
	}
	b := ctrl.NewControllerManagedBy(mgr).Named("seed").
		For(&etcdv1alpha2.EtcdMember{}, builder.WithPredicates(predicate.NewPredicateFuncs(func(o client.Object) bool {
			m, ok := o.(*etcdv1alpha2.EtcdMember)
			return ok && grown(m)
		})))
	return ratelimit.Complete(b, controller.Options{}, inner)
}

// grown tells that a member which came out of a snapshot is ready and votes. One that is not may still have to read it.
func grown(m *etcdv1alpha2.EtcdMember) bool {
	return m.Spec.Restore != nil && m.DeletionTimestamp.IsZero() && m.Status.IsVoter && meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady)
}

// Reconcile makes at most one change.
func (s *Seeds) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	m := &etcdv1alpha2.EtcdMember{}
	if err := s.Reader.Get(ctx, req.NamespacedName, m); err != nil || !grown(m) {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	cluster := &etcdv1alpha2.EtcdCluster{}
	if err := s.Reader.Get(ctx, types.NamespacedName{Namespace: m.Namespace, Name: m.Spec.ClusterName}, cluster); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	switch {
	case !metav1.IsControlledBy(m, cluster), !cluster.DeletionTimestamp.IsZero(), cluster.Annotations[backupsv1alpha1.AnnotationRestoredBy] == "":
		return ctrl.Result{}, nil
	case cluster.Status.ClusterID == "":
		// With neither a source nor a cluster ID, the operator would let a rebuilt Pod begin an empty cluster.
		return ctrl.Result{RequeueAfter: step.Recheck}, nil
	}
	before := m.DeepCopy()
	m.Spec.Restore = nil
	err := s.Client.Patch(ctx, m, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), client.FieldOwner(fieldmanager.Restore))
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return ctrl.Result{}, nil // gone, or a newer version is on its way
	}
	if err != nil {
		return ctrl.Result{}, fmt.Errorf("take the snapshot off EtcdMember %s: %w", m.Name, err)
	}
	log.FromContext(ctx).Info("the member starts without the snapshot from now on", "member", m.Name)
	return ctrl.Result{}, nil
}
