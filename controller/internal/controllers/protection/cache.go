package protection

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// Indexes of the cache. With them, a reconcile reads only the DataStores and control planes of its own namespace's etcds.
const (
	byEtcdNamespace = "protection.etcdNamespace"
	byDataStore     = "protection.dataStore"
)

func etcdNamespaces(o client.Object) []string {
	return assessment.NamespacesOf(o.(*kamajiv1alpha1.DataStore))
}

func dataStores(o client.Object) []string {
	return []string{assessment.DataStoreOf(o.(*kamajiv1alpha1.TenantControlPlane))}
}

// eachIn returns the Each of an assessment.Source for one namespace.
func (r *Reconciler) eachIn(namespace string) func(context.Context, client.ObjectList, func(runtime.Object), ...client.ListOption) error {
	return func(ctx context.Context, empty client.ObjectList, visit func(runtime.Object), opts ...client.ListOption) (err error) {
		var items []runtime.Object
		switch empty.(type) {
		case *etcdv1alpha2.EtcdClusterList:
			items, err = r.clusters(ctx, namespace)
		case *kamajiv1alpha1.DataStoreList:
			items, err = r.list(ctx, empty, client.MatchingFields{byEtcdNamespace: namespace})
		case *kamajiv1alpha1.TenantControlPlaneList:
			items, err = r.controlPlanes(ctx, namespace)
		default:
			items, err = r.list(ctx, empty, opts...)
		}
		// The cache has no order, and a different order could cause a write.
		slices.SortFunc(items, func(a, b runtime.Object) int {
			x, y := a.(client.Object), b.(client.Object)
			return cmp.Or(cmp.Compare(x.GetNamespace(), y.GetNamespace()), cmp.Compare(x.GetName(), y.GetName()))
		})
		for _, o := range items {
			visit(o)
		}
		return err
	}
}

func (r *Reconciler) list(ctx context.Context, list client.ObjectList, opts ...client.ListOption) ([]runtime.Object, error) {
	if err := r.unserved[fmt.Sprintf("%T", list)]; err != nil { // the cache would repeat the discovery
		return nil, err
	}
	if err := r.Cache.List(ctx, list, opts...); err != nil {
		return nil, err
	}
	return meta.ExtractList(list)
}

// clusters converts the EtcdClusters, which are cached as unstructured objects.
func (r *Reconciler) clusters(ctx context.Context, namespace string) ([]runtime.Object, error) {
	list := apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
	items, err := r.list(ctx, list, client.InNamespace(namespace), client.UnsafeDisableDeepCopy)
	for i, o := range items {
		cluster, err := readableCluster(o)
		if err != nil {
			return nil, err
		}
		items[i] = cluster
	}
	return items, err
}

// readableCluster converts an unstructured EtcdCluster. One invalid field must not hide the rest.
func readableCluster(o runtime.Object) (*etcdv1alpha2.EtcdCluster, error) {
	raw, err := json.Marshal(o)
	if err != nil {
		return nil, fmt.Errorf("encode an EtcdCluster: %w", err)
	}
	cluster := &etcdv1alpha2.EtcdCluster{}
	if err := readable.Into(raw, cluster, &cluster.ObjectMeta); err != nil {
		return nil, fmt.Errorf("read an EtcdCluster: %w", err)
	}
	return cluster, nil
}

// controlPlanesOn returns the control planes that keep their data in an etcd, ordered by name. Without Kamaji there are none.
func (r *Reconciler) controlPlanesOn(ctx context.Context, etcd client.ObjectKey) ([]*kamajiv1alpha1.TenantControlPlane, error) {
	each := r.eachIn(etcd.Namespace)
	stores := assessment.DataStores{}
	err := each(ctx, &kamajiv1alpha1.DataStoreList{}, func(o runtime.Object) { stores.Add(o.(*kamajiv1alpha1.DataStore)) })
	if meta.IsNoMatchError(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	names := kamaji.DataStoreNames(stores.Of(etcd.Namespace, etcd.Name))
	var found []*kamajiv1alpha1.TenantControlPlane
	err = each(ctx, &kamajiv1alpha1.TenantControlPlaneList{}, func(o runtime.Object) {
		if p := o.(*kamajiv1alpha1.TenantControlPlane); slices.Contains(names, assessment.DataStoreOf(p)) {
			found = append(found, p)
		}
	})
	return found, err
}

func (r *Reconciler) controlPlanes(ctx context.Context, namespace string) (all []runtime.Object, _ error) {
	stores, err := r.list(ctx, &kamajiv1alpha1.DataStoreList{}, client.MatchingFields{byEtcdNamespace: namespace})
	for _, s := range stores {
		users, err := r.list(ctx, &kamajiv1alpha1.TenantControlPlaneList{}, client.MatchingFields{byDataStore: s.(client.Object).GetName()})
		if err != nil {
			return nil, err
		}
		all = append(all, users...)
	}
	return all, err
}

// eachBackup asks the API server only if the namespace has Backups.
func (r *Reconciler) eachBackup(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error {
	cached := apis.MetadataList(backupsv1alpha1.GroupVersion.WithKind("Backup"))
	if err := r.Cache.List(ctx, cached, client.InNamespace(namespace), client.Limit(1)); err != nil || len(cached.Items) == 0 {
		return err
	}
	return r.EachBackup(ctx, namespace, visit)
}
