package protection

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores;tenantcontrolplanes,verbs=list;watch

const (
	// maxChecks is the number of health checks that can run at once. If 2,000 etcds stop answering together, the two
	// attempts that each of them needs take two minutes in all.
	maxChecks = 256
	// reconcileTimeout limits each reconcile of both controllers. Without it, a list that hangs would stop all
	// assessments.
	reconcileTimeout = time.Minute
	// podChangeDelay is how long a check waits after a change. A Pod that starts or stops changes several times within
	// a moment, and those changes share one check.
	podChangeDelay = time.Second
)

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// SetupWithManager adds the controller, the health checks and the renewal of the Lease.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	r.unservedKinds = map[string]error{}
	r.pending = map[string]time.Time{}
	r.backups = inventory.NewView(r.Inventory, r.collectBackups)
	r.failed = sets.New[string]()

	enqueue := handler.Funcs{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) {
			r.enqueueChanged(ctx, q, e.Object)
		},
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
			r.enqueueChanged(ctx, q, e.ObjectOld, e.ObjectNew)
		},
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) {
			r.enqueueChanged(ctx, q, e.Object)
		},
	}
	b := ctrl.NewControllerManagedBy(mgr).Named("protection").
		WatchesMetadata(&backupsv1alpha1.Backup{}, enqueue).
		Watches(&protectionv1alpha1.EtcdProtection{}, enqueue).
		Watches(etcdv1alpha2.WholeCluster(), enqueue).
		Watches(&etcdv1alpha2.EtcdMember{}, enqueue).
		Watches(&backupsv1alpha1.Plan{}, enqueue).
		Watches(&backupsv1alpha1.BackupJob{}, enqueue).
		Watches(&backupsv1alpha1.RestoreJob{}, enqueue)
	r.watchOptionalKinds(mgr, b, enqueue)

	newResults, notify := r.newResultsSource()
	b.WatchesRawSource(newResults)
	r.checker = r.newChecker(notify)

	return errors.Join(
		ratelimit.Complete(b, controller.Options{ReconciliationTimeout: reconcileTimeout}, r, guard),
		r.checker.setupWithManager(mgr, guard),
		mgr.Add(manager.RunnableFunc(r.renewLease)),
	)
}

// optionalKind is a kind whose CRD may not be installed.
type optionalKind struct {
	object client.Object
	// index, if set, is added to the kind's cache.
	index *kamaji.Field
}

// watchOptionalKinds watches the optional kinds that the API server serves, and records the others in unservedKinds.
func (r *Reconciler) watchOptionalKinds(mgr ctrl.Manager, b *builder.Builder, enqueue handler.EventHandler) {
	kinds := []optionalKind{
		{object: &opsv1alpha1.EtcdOpsRequest{}},
		{object: &gitopsv1alpha1.Etcd{}},
		{object: &autoscalingv1alpha1.EtcdAutoscaler{}},
		{object: &mirrorv1alpha1.BackupMirror{}},
		{object: &kamajiv1alpha1.DataStore{}, index: &kamaji.ByEtcdNamespace},
		{object: &kamajiv1alpha1.TenantControlPlane{}, index: &kamaji.ByDataStore},
	}
	for _, kind := range kinds {
		// This call only serves to find out whether the kind is known.
		if _, err := mgr.GetClient().IsObjectNamespaced(kind.object); meta.IsNoMatchError(err) {
			// The key is the Go type of the kind's list, by which listCached looks it up.
			r.unservedKinds[fmt.Sprintf("%TList", kind.object)] = err
			continue
		}

		b.Watches(kind.object, enqueue)
		if kind.index == nil {
			continue
		}
		// A source adds the index, because sources start only on the leader. An index that was added before the
		// manager starts would make standby replicas fill this cache too.
		b.WatchesRawSource(source.Func(func(ctx context.Context, _ queue) error {
			return r.Kamaji.Add(ctx, *kind.index)
		}))
	}
}

// newResultsSource returns a source of events, and the function notify. The checker calls notify to enqueue a namespace
// that has a new result. The function does nothing until the source has started. No result is lost that way, because
// all namespaces are in the queue when the controller starts.
func (r *Reconciler) newResultsSource() (_ source.Source, notify func(namespace string)) {
	var enqueueNamespace atomic.Pointer[func(namespace string)]

	start := func(ctx context.Context, q queue) error {
		enqueue := func(namespace string) {
			// enqueueChanged takes objects, so a placeholder carries the namespace. Its kind must be one that gets no
			// special treatment there.
			placeholder := &protectionv1alpha1.EtcdProtection{Namespace: namespace}
			r.enqueueChanged(ctx, q, placeholder)
		}
		enqueueNamespace.Store(&enqueue)
		return nil
	}
	notify = func(namespace string) {
		if enqueue := enqueueNamespace.Load(); enqueue != nil {
			(*enqueue)(namespace)
		}
	}
	return source.Func(start), notify
}

func (r *Reconciler) newChecker(notify func(namespace string)) *checker {
	return &checker{
		cache:         r.Cached,
		reader:        deps.Uncached{Reader: newLimitedReader(r.Uncached)},
		dryRuns:       r.Client,
		preparing:     semaphore.NewWeighted(maxPreparing),
		probe:         r.Probe,
		now:           r.Now,
		controlPlanes: r.controlPlanesOn,
		notify:        notify,
		states:        map[client.ObjectKey]checkState{},
	}
}

// setupWithManager adds the controller that makes the health checks, and the removal of old results.
func (c *checker) setupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	byCluster := handler.Funcs{
		CreateFunc: func(_ context.Context, e event.CreateEvent, q queue) { enqueueClusterOf(e.Object, q) },
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q queue) { enqueueClusterOf(e.ObjectNew, q) },
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, q queue) { enqueueClusterOf(e.Object, q) },
	}
	b := ctrl.NewControllerManagedBy(mgr).Named("health").
		For(etcdv1alpha2.WholeCluster(), builder.WithPredicates(predicate.Funcs{UpdateFunc: isRecreated})).
		Watches(&etcdv1alpha2.EtcdMember{}, byCluster).
		WatchesMetadata(&corev1.Pod{}, byCluster).
		WatchesMetadata(&corev1.PersistentVolumeClaim{}, byCluster)
	options := controller.Options{MaxConcurrentReconciles: maxChecks, ReconciliationTimeout: reconcileTimeout}

	dropOldResults := func(ctx context.Context) error {
		wait.Until(c.dropOldResults, renewInterval, ctx.Done())
		return nil
	}
	return errors.Join(ratelimit.Complete(b, options, c, guard), mgr.Add(manager.RunnableFunc(dropOldResults)))
}

// enqueueClusterOf enqueues the cluster of a member, a Pod or a claim, after podChangeDelay.
func enqueueClusterOf(object client.Object, q queue) {
	name := object.GetLabels()[etcdv1alpha2.LabelCluster]
	if name == "" {
		return
	}
	key := client.ObjectKey{Namespace: object.GetNamespace(), Name: name}
	q.AddAfter(reconcile.Request{NamespacedName: key}, podChangeDelay)
}

// isRecreated reports whether an update stands for a deletion and a creation that the watch has missed.
func isRecreated(e event.UpdateEvent) bool {
	return e.ObjectOld.GetUID() != e.ObjectNew.GetUID()
}
