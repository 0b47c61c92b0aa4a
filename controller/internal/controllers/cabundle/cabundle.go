// Package cabundle keeps the primary store's CA bundle in each namespace that has an EtcdCluster. Jobs write the bundle
// too, but that is not enough. The admission policy also mounts it for the snapshots and restores that other clients
// request. And a user may edit or delete it while a restore runs.
package cabundle

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/fields"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/cluster"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/source"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups="",resources=configmaps,resourceNames=cozy-etcd-store-ca,verbs=list;watch

// policyRecheck is the interval at which a missing admission policy is looked for.
const policyRecheck = time.Minute

// Reconciler writes the ConfigMap of one namespace.
type Reconciler struct {
	deps.Common
	Trust *storeca.Trust
}

// SetupWithManager watches new EtcdClusters, and the metadata of the ConfigMaps. The ConfigMaps have a separate cache,
// which selects them by name.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	configMaps, err := cluster.New(mgr.GetConfig(), func(o *cluster.Options) {
		o.Scheme = mgr.GetScheme()
		o.HTTPClient = mgr.GetHTTPClient()
		o.Cache.DefaultFieldSelector = fields.OneTermEqualSelector("metadata.name", storeca.ConfigMapName)
	})
	if err == nil {
		err = mgr.Add(configMaps)
	}
	if err != nil {
		return fmt.Errorf("set up the cache of ConfigMaps: %w", err)
	}

	configMap := apis.Metadata(corev1.SchemeGroupVersion.WithKind("ConfigMap"))
	toConfigMap := enqueue.Named(func(client.Object) string { return storeca.ConfigMapName })
	// An update counts only if the UID has changed. The watch has then missed a deletion and a creation.
	recreated := predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		return e.ObjectOld.GetUID() != e.ObjectNew.GetUID()
	}}
	b := ctrl.NewControllerManagedBy(mgr).Named("cabundle").
		Watches(etcdv1alpha2.WholeCluster(), toConfigMap, builder.WithPredicates(recreated)).
		WatchesRawSource(source.Kind[client.Object](configMaps.GetCache(), configMap, toConfigMap))
	return ratelimit.Complete(b, controller.Options{}, r, guard)
}

// Reconcile creates or repairs the ConfigMap, if the namespace has an EtcdCluster.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	clusters := apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
	if err := r.Cached.List(ctx, clusters, client.InNamespace(req.Namespace)); err != nil {
		return ctrl.Result{}, err
	}
	if len(clusters.Items) == 0 {
		return ctrl.Result{}, nil
	}

	err := r.Trust.Copy(ctx, req.Namespace)
	switch {
	case errors.Is(err, storeca.ErrNoPolicyAPI): // the chart restarts the controller when it adds the policy
		return ctrl.Result{}, nil
	case errors.Is(err, storeca.ErrNoPolicy):
		return ctrl.Result{RequeueAfter: policyRecheck}, nil
	default:
		return ctrl.Result{}, err
	}
}
