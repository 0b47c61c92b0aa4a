package memberhealth

import (
	"context"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// recheckMissingPod is how long a Pod may be missing before the first check, and the interval between checks.
// Quotas and policies have no watch.
const recheckMissingPod = 5 * time.Second

// nothingToExplain stands for an absent annotation.
const nothingToExplain = ""

// MissingPods records on an EtcdMember why it has no Pod. The operator retries a refused Pod with a backoff of up to 16
// minutes, but it retries at once when the EtcdMember changes. The annotation changes when the cause is gone, so it
// also triggers that retry.
type MissingPods struct {
	deps.Common
	Checks *preflight.Checks

	missingSince sync.Map // when each member was first seen without a Pod
}

// SetupWithManager watches members and the metadata of their Pods. It ignores its own annotation.
func (r *MissingPods) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	b := ctrl.NewControllerManagedBy(mgr).Named("missingpods").
		For(&etcdv1alpha2.EtcdMember{}, builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Owns(&corev1.Pod{}, builder.OnlyMetadata)
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: 2}, r, guard)
}

// Reconcile updates the annotation of one member.
func (r *MissingPods) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	m := &etcdv1alpha2.EtcdMember{}
	if err := r.Client.Get(ctx, req.NamespacedName, m); err != nil {
		r.missingSince.Delete(req)
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}

	pod := apis.Metadata(corev1.SchemeGroupVersion.WithKind("Pod"))
	err := r.Client.Get(ctx, req.NamespacedName, pod)
	if err != nil && !apierrors.IsNotFound(err) {
		return ctrl.Result{}, err
	}
	hasPod := err == nil
	needsPod := !m.Spec.Dormant && m.DeletionTimestamp.IsZero() // a dormant member's cluster is scaled to zero
	if hasPod || !needsPod {
		r.missingSince.Delete(req)
		return ctrl.Result{}, r.annotate(ctx, m, nothingToExplain)
	}

	first, _ := r.missingSince.LoadOrStore(req, r.Now())
	since, _ := first.(time.Time)
	if missingFor := r.Now().Sub(since); missingFor >= recheckMissingPod {
		if err := r.explain(ctx, m, missingFor); err != nil {
			return ctrl.Result{}, err
		}
	}
	return ctrl.Result{RequeueAfter: recheckMissingPod}, nil
}

// explain finds out why a member's Pod is missing, and records that in the annotation.
func (r *MissingPods) explain(ctx context.Context, m *etcdv1alpha2.EtcdMember, missingFor time.Duration) error {
	cluster := &etcdv1alpha2.EtcdCluster{}
	key := client.ObjectKey{Namespace: m.Namespace, Name: m.Spec.ClusterName}
	if err := r.Checks.Reader.Get(ctx, key, cluster); err != nil {
		return client.IgnoreNotFound(err)
	}
	why, err := r.causeOf(ctx, cluster, m)
	if err != nil {
		return err
	}

	annotated := members.Reported(m).PodMissing()
	needsExplanation := annotated || missingFor >= time.Minute
	if why == "" && needsExplanation {
		// The text changes every minute, so the operator also retries after a cause that is not known here.
		why = fmt.Sprintf("no cause is known after %dm; if the Pod stays missing, see the etcd-operator's log",
			missingFor/time.Minute)
	}
	return r.annotate(ctx, m, why)
}

// causeOf returns why a member's Pod is missing and what lets it start, or "" if no cause is known.
func (r *MissingPods) causeOf(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, m *etcdv1alpha2.EtcdMember,
) (string, error) {
	checks := r.Checks.For(cluster.Annotations)
	// A Restart repairs only a member that has served, and that has a volume.
	if members.Reported(m).Joining() || m.Spec.Storage.Medium == etcdv1alpha2.StorageMediumMemory {
		return checks.ExplainMissingPod(ctx, m)
	}
	needsRestart, err := checks.NeedsPlacement(ctx, cluster, m)
	if err != nil {
		return "", err
	}
	if !needsRestart {
		return checks.ExplainMissingPod(ctx, m)
	}
	return checks.ExplainMissingPodWith(ctx, m, fmt.Sprintf("the EtcdCluster's current values would be admitted. "+
		"To apply them, run: kubectl cozy-etcd ops restart --etcd=%s -n %s", cluster.Name, cluster.Namespace))
}

// annotate sets the annotation, or removes it if why is nothingToExplain.
func (r *MissingPods) annotate(ctx context.Context, m *etcdv1alpha2.EtcdMember, why string) error {
	if m.Annotations[opsv1alpha1.AnnotationPodMissing] == why {
		return nil
	}
	before := m.DeepCopy()
	if why == nothingToExplain {
		delete(m.Annotations, opsv1alpha1.AnnotationPodMissing)
	} else {
		metav1.SetMetaDataAnnotation(&m.ObjectMeta, opsv1alpha1.AnnotationPodMissing, why)
	}
	return client.IgnoreNotFound(r.Client.Patch(ctx, m, client.MergeFrom(before)))
}
