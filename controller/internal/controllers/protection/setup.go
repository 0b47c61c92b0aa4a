package protection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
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

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// SetupWithManager adds the controller and the renewal of the Lease.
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
	return errors.Join(ratelimit.Complete(b, options, r), mgr.Add(manager.RunnableFunc(r.renewLease)))
}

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
