package protection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores;tenantcontrolplanes,verbs=list;watch

// coalesce is how long a namespace waits after a change. The changes that follow within that time share its reconcile.
const coalesce = 2 * time.Second

// maxChecks is the number of health checks that can run at once. If 2,000 etcds stop answering together, the two attempts that each needs
// take two minutes in all.
const maxChecks = 256

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// SetupWithManager adds the controller, the health checks and the renewal of the Lease.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	r.unserved, r.pending, r.backups = map[string]error{}, map[string]time.Time{}, map[string]*assessment.BackupCache{}
	r.failed = sets.New[string]()
	enqueue := handler.Funcs{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) { r.changed(ctx, q, e.Object) },
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) { r.changed(ctx, q, e.ObjectOld, e.ObjectNew) },
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) { r.changed(ctx, q, e.Object) },
	}
	b := ctrl.NewControllerManagedBy(mgr).Named("protection").WatchesMetadata(&backupsv1alpha1.Backup{}, enqueue)
	for _, o := range []client.Object{
		&protectionv1alpha1.EtcdProtection{}, etcdv1alpha2.WholeCluster(), &etcdv1alpha2.EtcdMember{},
		&backupsv1alpha1.Plan{}, &backupsv1alpha1.BackupJob{}, &backupsv1alpha1.RestoreJob{},
	} {
		b.Watches(o, enqueue)
	}
	for _, optional := range []struct {
		object client.Object
		index  string
		values client.IndexerFunc
	}{
		{object: &opsv1alpha1.EtcdOpsRequest{}}, {object: &gitopsv1alpha1.Etcd{}}, {object: &autoscalingv1alpha1.EtcdAutoscaler{}},
		{&kamajiv1alpha1.DataStore{}, byEtcdNamespace, etcdNamespaces}, {&kamajiv1alpha1.TenantControlPlane{}, byDataStore, dataStores},
	} {
		if _, err := mgr.GetClient().IsObjectNamespaced(optional.object); meta.IsNoMatchError(err) {
			r.unserved[fmt.Sprintf("%TList", optional.object)] = err
			continue
		}
		if b.Watches(optional.object, enqueue); optional.index != "" {
			// An index that was added before the manager starts would make standby replicas fill this cache, too.
			b.WatchesRawSource(source.Func(func(ctx context.Context, _ queue) error {
				return mgr.GetFieldIndexer().IndexField(ctx, optional.object, optional.index, optional.values)
			}))
		}
	}
	options := controller.Options{ReconciliationTimeout: time.Minute} // a list that hangs would stop all assessments
	// The checker enqueues a namespace when it has a new result. Until the queue exists it need not, because all namespaces start in it.
	var notify atomic.Pointer[func(namespace string)]
	b.WatchesRawSource(source.Func(func(ctx context.Context, q queue) error {
		notify.Store(new(func(namespace string) {
			r.changed(ctx, q, &protectionv1alpha1.EtcdProtection{ObjectMeta: metav1.ObjectMeta{Namespace: namespace}})
		}))
		return nil
	}))
	r.checker = r.newChecker(func(namespace string) {
		if enqueue := notify.Load(); enqueue != nil {
			(*enqueue)(namespace)
		}
	})
	return errors.Join(ratelimit.Complete(b, options, r), r.checker.setupWithManager(mgr), mgr.Add(manager.RunnableFunc(r.renewLease)))
}

func (r *Reconciler) newChecker(notify func(namespace string)) *checker {
	return &checker{
		cache:         r.Cache,
		reader:        newLimitedReader(r.Reader),
		probe:         r.Probe,
		now:           r.Now,
		controlPlanes: r.controlPlanesOn,
		notify:        notify,
		states:        map[client.ObjectKey]checkState{},
	}
}

// setupWithManager adds the controller that makes the health checks, and the removal of old results.
func (c *checker) setupWithManager(mgr ctrl.Manager) error {
	// A Pod that starts or stops changes several times within a moment, and those changes share one check.
	afterChange := func(o client.Object, q queue) {
		if name := o.GetLabels()[etcdv1alpha2.LabelCluster]; name != "" {
			q.AddAfter(reconcile.Request{NamespacedName: client.ObjectKey{Namespace: o.GetNamespace(), Name: name}}, time.Second)
		}
	}
	byCluster := handler.Funcs{
		CreateFunc: func(_ context.Context, e event.CreateEvent, q queue) { afterChange(e.Object, q) },
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q queue) { afterChange(e.ObjectNew, q) },
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, q queue) { afterChange(e.Object, q) },
	}
	b := ctrl.NewControllerManagedBy(mgr).Named("health").
		For(etcdv1alpha2.WholeCluster(), builder.WithPredicates(predicate.Funcs{UpdateFunc: isRecreated})).
		Watches(&etcdv1alpha2.EtcdMember{}, byCluster).
		WatchesMetadata(&corev1.Pod{}, byCluster)
	options := controller.Options{MaxConcurrentReconciles: maxChecks, ReconciliationTimeout: time.Minute}
	dropOldResults := func(ctx context.Context) error {
		wait.Until(c.dropOldResults, renewInterval, ctx.Done())
		return nil
	}
	return errors.Join(ratelimit.Complete(b, options, c), mgr.Add(manager.RunnableFunc(dropOldResults)))
}

// isRecreated reports whether an update stands for a deletion and a creation that the watch has missed.
func isRecreated(e event.UpdateEvent) bool { return e.ObjectOld.GetUID() != e.ObjectNew.GetUID() }

// changed enqueues the namespaces of the etcds that the objects concern.
func (r *Reconciler) changed(ctx context.Context, q queue, objects ...client.Object) {
	for _, o := range objects {
		for _, namespace := range r.namespacesOf(ctx, o) {
			r.mu.Lock()
			if _, isBackup := o.(*metav1.PartialObjectMetadata); isBackup {
				delete(r.backups, namespace)
			}
			if _, waiting := r.pending[namespace]; !waiting {
				r.pending[namespace] = r.Now()
			}
			r.mu.Unlock()
			q.AddAfter(reconcile.Request{NamespacedName: client.ObjectKey{Namespace: namespace}}, coalesce)
		}
	}
}

func (r *Reconciler) namespacesOf(ctx context.Context, o client.Object) []string {
	switch o := o.(type) {
	case *kamajiv1alpha1.DataStore:
		return assessment.NamespacesOf(o)
	case *kamajiv1alpha1.TenantControlPlane:
		store := &kamajiv1alpha1.DataStore{}
		_ = r.Cache.Get(ctx, client.ObjectKey{Name: assessment.DataStoreOf(o)}, store) // if it appears later, it has its own event
		return assessment.NamespacesOf(store)
	}
	return []string{o.GetNamespace()}
}

// begin returns what is known of a namespace's Backups. If one of them changes meanwhile, the next reconcile gets an empty cache.
func (r *Reconciler) begin(namespace string) *assessment.BackupCache {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.started, r.assessing = true, cmp.Or(r.pending[namespace], r.Now())
	delete(r.pending, namespace) // a change from now on may be missed, and waits for the next reconcile
	if r.backups[namespace] == nil {
		r.backups[namespace] = &assessment.BackupCache{}
	}
	return r.backups[namespace]
}

// end records the outcome of a reconcile.
func (r *Reconciler) end(namespace string, etcds int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if etcds == 0 {
		delete(r.backups, namespace)
	}
	if r.failed.Delete(namespace); err != nil {
		r.failed.Insert(namespace)
	}
	r.assessing = time.Time{}
}
