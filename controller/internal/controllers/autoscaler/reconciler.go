// Package autoscaler records in each EtcdAutoscaler how large the volumes, the quota and the memory of its etcd should
// be. The GitOps controller rolls those values out.
//
// A value in the autoscaler's status is called recorded, and it is pending while a member lacks it. A step is one
// increase of a value. Pressure is a sign that a value is too small. STATES.md has the details, and lists the rules.
package autoscaler

import (
	"context"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups=autoscaling.cozy-etcd.io,resources=etcdautoscalers,verbs=get;list;watch
// +kubebuilder:rbac:groups=autoscaling.cozy-etcd.io,resources=etcdautoscalers/status,verbs=patch

const (
	fieldOwner = client.FieldOwner("cozy-etcd-autoscaler")
	// concurrency is the number of workers. A reconcile mostly waits for members.
	concurrency = 8
	// minPause separates two checks of one etcd, however many events a rolling restart causes.
	minPause = time.Second
)

// Reconciler reconciles EtcdAutoscalers.
type Reconciler struct {
	deps.Common
	Members *members.Connector
	// Locks reads from the cache.
	Locks *lock.Store
	// Usage reads the metrics of a member.
	Usage func(context.Context, etcd.Target) (etcd.Usage, error)

	initOnce  sync.Once
	operation statemachine.Operation[*autoscalingv1alpha1.EtcdAutoscaler, Observed, *reconcileContext, effects]
	// lastChecks maps the key of each autoscaler to its lastCheck.
	lastChecks sync.Map
	// busyNamespaces has the namespaces in which a worker is reconciling an autoscaler.
	busyNamespaces sync.Map
}

// lastCheck is what the controller remembers about an etcd between two checks. After a restart of the controller, all
// of it is measured again.
type lastCheck struct {
	clusterUID types.UID
	checkedAt  time.Time
	trend      trend
	details    details
}

// lastCheckOf returns the last check of an autoscaler's etcd, or the zero value if there has been none.
func (r *Reconciler) lastCheckOf(autoscaler client.ObjectKey) lastCheck {
	value, _ := r.lastChecks.Load(autoscaler)
	check, _ := value.(lastCheck)
	return check
}

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.initOnce.Do(r.initOperation)

	sinceLastCheck := r.Now().Sub(r.lastCheckOf(req.NamespacedName).checkedAt)
	if pause := minPause - sinceLastCheck; pause > 0 {
		return ctrl.Result{RequeueAfter: pause}, nil
	}

	// A namespace gets one worker at a time. So its unresponsive members cannot occupy all workers and delay other
	// tenants.
	if _, busy := r.busyNamespaces.LoadOrStore(req.Namespace, true); busy {
		return ctrl.Result{RequeueAfter: minPause}, nil
	}
	defer r.busyNamespaces.Delete(req.Namespace)

	return r.operation.Reconcile(ctx, req)
}

func (r *Reconciler) initOperation() {
	r.operation = statemachine.Operation[*autoscalingv1alpha1.EtcdAutoscaler, Observed, *reconcileContext, effects]{
		Client:  r.Client,
		Now:     r.Now,
		Table:   Table,
		Observe: r.observe,
		New:     func() *autoscalingv1alpha1.EtcdAutoscaler { return &autoscalingv1alpha1.EtcdAutoscaler{} },
		Status: func(a *autoscalingv1alpha1.EtcdAutoscaler) statemachine.Status {
			return statemachine.Status{Conditions: &a.Status.Conditions}
		},
		UpdateStatus:     updateStatus,
		AfterStatusPatch: r.emitEvent,
		OnDeleted:        func(_ context.Context, key types.NamespacedName) { r.lastChecks.Delete(key) },
	}
}

// SetupWithManager watches autoscalers and their etcds. It uses only informers that other controllers need too.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	byName := r.autoscalersOf(client.Object.GetName)
	byLabel := func(label string) handler.EventHandler { return r.autoscalersOf(enqueue.Label(label)) }
	// Only the oldest autoscaler of an Etcd applies, so a change to one autoscaler concerns the others too.
	ofSameEtcd := r.autoscalersOf(etcdOfAutoscaler)
	edited := builder.WithPredicates(
		predicate.Or(predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{}),
	)

	b := ctrl.NewControllerManagedBy(mgr).Named("autoscaler").
		For(&autoscalingv1alpha1.EtcdAutoscaler{}, edited).
		Watches(&autoscalingv1alpha1.EtcdAutoscaler{}, ofSameEtcd, edited).
		Watches(&gitopsv1alpha1.Etcd{}, byName).
		Watches(etcdv1alpha2.WholeCluster(), byName).
		Watches(&opsv1alpha1.EtcdOpsRequest{}, byLabel(opsv1alpha1.LabelEdited)).
		WatchesMetadata(&corev1.Pod{}, byLabel(etcdv1alpha2.LabelCluster)).
		WatchesMetadata(&corev1.PersistentVolumeClaim{}, byLabel(etcdv1alpha2.LabelCluster))
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: concurrency}, r, guard)
}

// etcdOfAutoscaler returns the name of the Etcd that an autoscaler refers to.
func etcdOfAutoscaler(object client.Object) string {
	if autoscaler, ok := object.(*autoscalingv1alpha1.EtcdAutoscaler); ok {
		return autoscaler.Spec.EtcdRef.Name
	}
	return ""
}

// autoscalersOf enqueues the autoscalers of the Etcd that an object belongs to. etcdName returns the name of that Etcd.
func (r *Reconciler) autoscalersOf(etcdName func(client.Object) string) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, object client.Object) []reconcile.Request {
		refersToEtcd := func(a *autoscalingv1alpha1.EtcdAutoscaler) bool {
			return a.Spec.EtcdRef.Name == etcdName(object)
		}
		list := &autoscalingv1alpha1.EtcdAutoscalerList{}
		return enqueue.Matching(ctx, r.Client, list, refersToEtcd, client.InNamespace(object.GetNamespace()))
	})
}
