package drift

import (
	"context"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// SetupWithManager watches EtcdClusters and their members, Pods, requests and autoscalers. A single worker hands out the slots.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	byLabel := enqueue.Named(enqueue.Label(etcdv1alpha2.LabelCluster))
	b := ctrl.NewControllerManagedBy(mgr).Named("drift").
		For(etcdv1alpha2.WholeCluster(), builder.WithPredicates(clusterChanged)).
		Watches(&etcdv1alpha2.EtcdMember{}, byLabel, builder.WithPredicates(memberChanged)).
		WatchesMetadata(&corev1.Pod{}, byLabel).
		Watches(&opsv1alpha1.EtcdOpsRequest{}, handler.EnqueueRequestsFromMapFunc(r.affectedClusters), builder.WithPredicates(requestChanged)).
		WatchesRawSource(r.autoscalerSource(mgr))
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: 1}, r)
}

// changed accepts only the updates that change one of the selected values.
func changed[O client.Object](values func(O) []any) predicate.Predicate {
	return predicate.Funcs{UpdateFunc: enqueue.Update(func(before, after O) bool {
		return !equality.Semantic.DeepEqual(values(before), values(after))
	})}
}

var (
	clusterChanged = changed(func(c *unstructured.Unstructured) []any {
		observed, _, _ := unstructured.NestedFieldNoCopy(c.Object, "status", "observed")
		return []any{c.GetGeneration(), c.GetAnnotations(), members.ClusterID(c), observed}
	})
	memberChanged = changed(func(m *etcdv1alpha2.EtcdMember) []any {
		return []any{
			m.Generation, m.Status.IsVoter, m.Status.Version, meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady),
		}
	})
	requestChanged = changed(func(r *opsv1alpha1.EtcdOpsRequest) []any {
		return []any{r.Status.Phase, r.AwaitsWord(), r.ApprovalWithheld()}
	})
)

// affectedClusters returns the cluster of a request and, if the request has ended, the clusters that may get its slot.
func (r *Reconciler) affectedClusters(_ context.Context, o client.Object) []reconcile.Request {
	request, ok := o.(*opsv1alpha1.EtcdOpsRequest)
	if !ok || request.Labels[opsv1alpha1.LabelEdited] == "" && !request.Status.Phase.Terminal() {
		return nil
	}
	var clusters []reconcile.Request
	if request.Status.Phase.Terminal() {
		clusters = r.queue.first(2 * r.MaxChanging) // up to MaxChanging of these are in namespaces that already hold a slot
	}
	if name := request.Spec.ClusterRef.Name; len(validation.IsDNS1123Subdomain(name)) == 0 {
		clusters = append(clusters, reconcile.Request{NamespacedName: client.ObjectKey{Namespace: request.Namespace, Name: name}})
	}
	return clusters
}

// autoscalerSource defers the watch on VerticalPodAutoscalers until the first one is found, because their CRD may never be installed.
func (r *Reconciler) autoscalerSource(mgr ctrl.Manager) source.Source {
	return source.Func(func(ctx context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
		kind := apis.Metadata(specdiff.AutoscalerKind)
		r.watchAutoscalers = sync.OnceValue(func() error {
			inNamespace := handler.EnqueueRequestsFromMapFunc(r.clustersInNamespace)
			return source.Kind[client.Object](mgr.GetCache(), kind, inNamespace, predicate.GenerationChangedPredicate{}).Start(ctx, queue)
		})
		return nil
	})
}

// clustersInNamespace returns the clusters in the namespace of an object.
func (r *Reconciler) clustersInNamespace(ctx context.Context, o client.Object) []reconcile.Request {
	clusters := apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
	return enqueue.All(ctx, r.Client, clusters, client.InNamespace(o.GetNamespace()))
}
