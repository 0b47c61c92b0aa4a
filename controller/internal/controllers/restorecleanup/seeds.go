// Package restorecleanup has the controllers that maintain and remove what restores leave on other objects. They read
// no checkpoint, so they also work after a RestoreJob is gone.
package restorecleanup

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdmembers,verbs=patch

// annotationSecret on an EtcdMember names the Secret with which its current Pod read a snapshot. The policy
// etcd-restore-credentials blocks the deletion of that Secret.
const annotationSecret = "cozy-etcd.io/restore-secret" //nolint:gosec // the name of an annotation

// recheckClusterID is how often a member is checked while its cluster has no ID. No watch reports that the ID was set.
const recheckClusterID = 30 * time.Second

// Seeds removes spec.restore from a seed once the seed has its own data. The seed is the first member of a restored
// cluster. The operator leaves the field set, so every later Pod of that member would need the S3 credentials and the
// restore image. Without them, the Pod could not start, for example after a node drain.
//
// Before operator v0.6.0, the Pod that read the snapshot still needs the credentials. While it exists, an annotation of
// the member protects them.
type Seeds struct {
	deps.Common
}

// SetupWithManager starts the watches.
func (r *Seeds) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	memberMatters := enqueue.Update(func(_, m *etcdv1alpha2.EtcdMember) bool { return bootstrappedSeed(m) })
	podTerminates := enqueue.Update(func(_, pod client.Object) bool { return !pod.GetDeletionTimestamp().IsZero() })
	b := ctrl.NewControllerManagedBy(mgr).Named("seed").
		For(&etcdv1alpha2.EtcdMember{}, builder.WithPredicates(predicate.Funcs{UpdateFunc: memberMatters})).
		Owns(&corev1.Pod{}, builder.OnlyMetadata, builder.WithPredicates(predicate.Funcs{UpdateFunc: podTerminates}))
	return ratelimit.Complete(b, controller.Options{}, r, guard)
}

// bootstrappedSeed reports whether a member that started from a snapshot is a ready voter. Until then it may need the
// snapshot again.
func bootstrappedSeed(m *etcdv1alpha2.EtcdMember) bool {
	if m.Spec.Restore == nil || !m.DeletionTimestamp.IsZero() {
		return false
	}
	return m.Status.IsVoter && members.Reported(m).ReportedReady()
}

// Reconcile removes spec.restore from a member that no longer needs it, and keeps the member's annotation current.
func (r *Seeds) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	// Most clusters were never restored, and their members cost no API call.
	restored, err := r.wasRestored(ctx, req.NamespacedName)
	if err != nil || !restored {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}

	m := &etcdv1alpha2.EtcdMember{}
	if err := r.Uncached.Get(ctx, req.NamespacedName, m); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if m.Spec.Restore == nil {
		return ctrl.Result{}, r.detach(ctx, m)
	}
	if !bootstrappedSeed(m) {
		return ctrl.Result{}, nil
	}

	cluster := &etcdv1alpha2.EtcdCluster{}
	if err := r.Uncached.Get(ctx, clusterOf(m), cluster); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	inCurrentCluster := metav1.IsControlledBy(m, cluster) && cluster.DeletionTimestamp.IsZero()
	if !inCurrentCluster {
		return ctrl.Result{}, nil
	}
	if cluster.Status.ClusterID == "" {
		// If the member had neither spec.restore nor a cluster ID, the operator would let a new Pod start an empty
		// cluster.
		return ctrl.Result{RequeueAfter: recheckClusterID}, nil
	}
	return ctrl.Result{}, r.detach(ctx, m)
}

func clusterOf(m *etcdv1alpha2.EtcdMember) types.NamespacedName {
	return types.NamespacedName{Namespace: m.Namespace, Name: m.Spec.ClusterName}
}

// wasRestored reports from the cache whether a RestoreJob has created a member's cluster.
func (r *Seeds) wasRestored(ctx context.Context, member types.NamespacedName) (bool, error) {
	m := &etcdv1alpha2.EtcdMember{}
	if err := r.Client.Get(ctx, member, m); err != nil {
		return false, err
	}
	cluster := etcdv1alpha2.WholeCluster()
	if err := r.Client.Get(ctx, clusterOf(m), cluster); err != nil {
		return false, err
	}
	return cluster.GetAnnotations()[backupsv1alpha1.AnnotationRestoredBy] != "", nil
}

// detach leaves a member without spec.restore, and with the annotation if its Pod needs a Secret. One patch does both,
// so that the Secret is protected throughout.
func (r *Seeds) detach(ctx context.Context, m *etcdv1alpha2.EtcdMember) error {
	pod := &corev1.Pod{}
	if err := r.Uncached.Get(ctx, client.ObjectKeyFromObject(m), pod); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read the Pod of EtcdMember %s: %w", m.Name, err)
	}
	secret := restoreSecretOf(pod)
	if m.Spec.Restore == nil && m.Annotations[annotationSecret] == secret {
		return nil
	}

	before := m.DeepCopy()
	m.Spec.Restore = nil
	if secret == "" {
		delete(m.Annotations, annotationSecret)
	} else {
		metav1.SetMetaDataAnnotation(&m.ObjectMeta, annotationSecret, secret)
	}
	err := r.Client.Patch(ctx, m, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}),
		client.FieldOwner(backupsv1alpha1.RestoreFieldManager))
	if err != nil {
		return fmt.Errorf("detach EtcdMember %s from its snapshot: %w", m.Name, err)
	}
	if before.Spec.Restore != nil {
		log.FromContext(ctx).Info("removed the snapshot reference from the member", "member", m.Name)
	}
	return nil
}

// restoreSecretOf returns the name of the S3 credentials that a Pod needs to start again, or "".
func restoreSecretOf(pod *corev1.Pod) string {
	if !pod.DeletionTimestamp.IsZero() || etcdoperator.RestartsWithoutCredentials(pod) {
		return ""
	}
	for _, container := range pod.Spec.InitContainers {
		for _, variable := range container.Env {
			fromSecret := variable.ValueFrom != nil && variable.ValueFrom.SecretKeyRef != nil
			if variable.Name == "AWS_ACCESS_KEY_ID" && fromSecret {
				return variable.ValueFrom.SecretKeyRef.Name
			}
		}
	}
	return ""
}
