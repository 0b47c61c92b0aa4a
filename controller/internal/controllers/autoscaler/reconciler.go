// Package autoscaler records in each EtcdAutoscaler how large the volumes, the quota and the memory of its etcd should be. The GitOps
// controller rolls those values out. STATES.md lists the rules.
package autoscaler

import (
	"context"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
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
	Client  client.Client
	Reader  client.Reader // uncached
	Members *members.Connector
	Locks   *lock.Store // reads from caches
	// Usage reads the metrics of a member.
	Usage  func(context.Context, etcd.Target) (etcd.Usage, error)
	Events events.EventRecorder
	Now    func() time.Time

	once      sync.Once
	operation statemachine.Operation[*autoscalingv1alpha1.EtcdAutoscaler, Observed, *reconcileContext, effects]
	watches   sync.Map // of watch, by autoscaler
	busy      sync.Map // the namespaces that have a worker
}

// watch is what is remembered about an etcd between two checks. After a restart of the controller it is measured again.
type watch struct {
	cluster   types.UID
	checkedAt time.Time
	trend     trend
	details   details
}

func (r *Reconciler) watchOf(autoscaler client.ObjectKey) watch {
	stored, _ := r.watches.Load(autoscaler)
	found, _ := stored.(watch)
	return found
}

// Reconcile implements reconcile.Reconciler. A namespace gets one worker at a time, so that members which do not respond delay no other
// tenant.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.initOperation)
	if pause := minPause - r.Now().Sub(r.watchOf(req.NamespacedName).checkedAt); pause > 0 {
		return ctrl.Result{RequeueAfter: pause}, nil
	}
	if _, busy := r.busy.LoadOrStore(req.Namespace, true); busy {
		return ctrl.Result{RequeueAfter: minPause}, nil
	}
	defer r.busy.Delete(req.Namespace)
	return r.operation.Reconcile(ctx, req)
}

func (r *Reconciler) initOperation() {
	r.operation = statemachine.Operation[*autoscalingv1alpha1.EtcdAutoscaler, Observed, *reconcileContext, effects]{
		Client: r.Client, Now: r.Now, Table: Table, Observe: r.observe,
		New: func() *autoscalingv1alpha1.EtcdAutoscaler { return &autoscalingv1alpha1.EtcdAutoscaler{} },
		Status: func(a *autoscalingv1alpha1.EtcdAutoscaler) statemachine.Status {
			return statemachine.Status{Conditions: &a.Status.Conditions}
		},
		Hooks: statemachine.Hooks[*autoscalingv1alpha1.EtcdAutoscaler, Observed, *reconcileContext, effects]{
			UpdateStatus: updateStatus, AfterStatusPatch: r.emitEvent,
			OnDeleted: func(_ context.Context, key types.NamespacedName) { r.watches.Delete(key) },
		},
	}
}

// SetupWithManager watches autoscalers and their etcds. It uses only informers that other controllers need too.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	byName := r.autoscalersOf(client.Object.GetName)
	byLabel := func(label string) handler.EventHandler { return r.autoscalersOf(enqueue.Label(label)) }
	rivals := r.autoscalersOf(func(o client.Object) string {
		if a, ok := o.(*autoscalingv1alpha1.EtcdAutoscaler); ok {
			return a.Spec.EtcdRef.Name
		}
		return ""
	})
	edited := builder.WithPredicates(predicate.Or(predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{}))
	b := ctrl.NewControllerManagedBy(mgr).Named("autoscaler").
		For(&autoscalingv1alpha1.EtcdAutoscaler{}, edited).
		Watches(&autoscalingv1alpha1.EtcdAutoscaler{}, rivals, edited).
		Watches(&gitopsv1alpha1.Etcd{}, byName).
		Watches(etcdv1alpha2.WholeCluster(), byName).
		Watches(&opsv1alpha1.EtcdOpsRequest{}, byLabel(opsv1alpha1.LabelEdited)).
		WatchesMetadata(&corev1.Pod{}, byLabel(etcdv1alpha2.LabelCluster)).
		WatchesMetadata(&corev1.PersistentVolumeClaim{}, byLabel(etcdv1alpha2.LabelCluster))
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: concurrency}, r)
}

// autoscalersOf enqueues the autoscalers of the Etcd that an object belongs to.
func (r *Reconciler) autoscalersOf(etcd func(client.Object) string) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, o client.Object) []reconcile.Request {
		ofEtcd := func(a *autoscalingv1alpha1.EtcdAutoscaler) bool { return a.Spec.EtcdRef.Name == etcd(o) }
		return enqueue.Matching(ctx, r.Client, &autoscalingv1alpha1.EtcdAutoscalerList{}, ofEtcd, client.InNamespace(o.GetNamespace()))
	})
}
