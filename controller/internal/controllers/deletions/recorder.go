// Package deletions records on an EtcdCluster which of its control planes the controller has seen deleted. Once the etcd
// has lost its data, a restore cannot otherwise tell a deleted control plane from one that is still to be created again.
//
// A deletion while the controller is down is not recorded. The next Backup or the change log shows it.
package deletions

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=get;patch

// Recorder writes the record. The control plane is gone by then, so a request has what is needed of it: the name of a
// DataStore in place of a namespace, and the UID in place of a name.
type Recorder struct {
	deps.Common
}

// SetupWithManager starts the watch.
func (r *Recorder) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	b := ctrl.NewControllerManagedBy(mgr).Named("control-plane-deletions").
		Watches(&kamajiv1alpha1.TenantControlPlane{}, handler.Funcs{DeleteFunc: enqueueDeleted})
	return ratelimit.Complete(b, controller.Options{}, r, guard)
}

func enqueueDeleted(_ context.Context, e event.DeleteEvent, queue workqueue.TypedRateLimitingInterface[ctrl.Request]) {
	deleted, ok := e.Object.(*kamajiv1alpha1.TenantControlPlane)
	if !ok {
		return
	}
	for _, store := range kamaji.DataStoresUsedBy(deleted) {
		queue.Add(ctrl.Request{Namespace: store, Name: string(deleted.UID)})
	}
}

// Reconcile records one deletion on the EtcdCluster behind a DataStore, if both still exist.
func (r *Recorder) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	storeName, uid := req.Namespace, req.Name
	store := &kamajiv1alpha1.DataStore{}
	if err := r.Client.Get(ctx, client.ObjectKey{Name: storeName}, store); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	etcd := kamaji.ClusterOf(store)
	if etcd.Namespace == "" {
		return ctrl.Result{}, nil
	}
	cluster, err := lineage.RunningCluster(ctx, r.Uncached, etcd.Namespace, etcd.Name)
	if err != nil || cluster == nil {
		return ctrl.Result{}, err
	}

	patch := client.MergeFromWithOptions(cluster.DeepCopy(), client.MergeFromWithOptimisticLock{})
	if err := clusterspec.AddDeletion(cluster, clusterspec.Deletion{UID: uid, At: metav1.NewTime(r.Now())}); err != nil {
		return ctrl.Result{}, err
	}
	if err := r.Client.Patch(ctx, cluster, patch); client.IgnoreNotFound(err) != nil {
		return ctrl.Result{}, fmt.Errorf("record the deletion of a control plane on EtcdCluster %s: %w", etcd, err)
	}
	return ctrl.Result{}, nil
}
