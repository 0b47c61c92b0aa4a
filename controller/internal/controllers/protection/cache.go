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

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// eachFunc is the type of assessment.Source.Each. It visits the objects of the empty list's kind.
type eachFunc = func(
	ctx context.Context, empty client.ObjectList, visit func(runtime.Object), opts ...client.ListOption,
) error

// eachIn returns a function that visits the cached objects which concern the etcds of one namespace.
func (r *Reconciler) eachIn(namespace string) eachFunc {
	return func(
		ctx context.Context, empty client.ObjectList, visit func(runtime.Object), opts ...client.ListOption,
	) error {
		objects, err := r.listForNamespace(ctx, namespace, empty, opts...)
		if err != nil {
			return err
		}

		// The cache returns objects in any order. A different order could change the assessment, and so cause a
		// needless write.
		slices.SortFunc(objects, compareByKey)
		for _, object := range objects {
			visit(object)
		}
		return nil
	}
}

func compareByKey(a, b runtime.Object) int {
	left, right := a.(client.Object), b.(client.Object)
	return cmp.Or(
		cmp.Compare(left.GetNamespace(), right.GetNamespace()),
		cmp.Compare(left.GetName(), right.GetName()),
	)
}

// listForNamespace returns the objects of the empty list's kind that concern the etcds of one namespace.
func (r *Reconciler) listForNamespace(
	ctx context.Context, namespace string, empty client.ObjectList, opts ...client.ListOption,
) ([]runtime.Object, error) {
	switch empty.(type) {
	case *etcdv1alpha2.EtcdClusterList:
		return r.listClusters(ctx, namespace)
	case *kamajiv1alpha1.DataStoreList:
		return r.listCached(ctx, empty, kamaji.ByEtcdNamespace.Is(namespace))
	case *kamajiv1alpha1.TenantControlPlaneList:
		return r.listControlPlanes(ctx, namespace)
	default:
		return r.listCached(ctx, empty, opts...)
	}
}

// listCached fills a list from the cache, and returns its items.
func (r *Reconciler) listCached(
	ctx context.Context, list client.ObjectList, opts ...client.ListOption,
) ([]runtime.Object, error) {
	// For a kind that is not served, the cache would repeat the discovery on every call.
	if err := r.unservedKinds[fmt.Sprintf("%T", list)]; err != nil {
		return nil, err
	}
	if err := r.Cached.List(ctx, list, opts...); err != nil {
		return nil, err
	}
	return meta.ExtractList(list)
}

// listClusters returns a namespace's EtcdClusters in typed form. The cache holds them as unstructured objects.
func (r *Reconciler) listClusters(ctx context.Context, namespace string) ([]runtime.Object, error) {
	list := apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
	objects, err := r.listCached(ctx, list, client.InNamespace(namespace), client.UnsafeDisableDeepCopy)
	if err != nil {
		return nil, err
	}

	for i, object := range objects {
		cluster, err := readableCluster(object)
		if err != nil {
			return nil, err
		}
		objects[i] = cluster
	}
	return objects, nil
}

// readableCluster converts an unstructured EtcdCluster leniently, so that one invalid field does not hide the rest.
func readableCluster(object runtime.Object) (*etcdv1alpha2.EtcdCluster, error) {
	encoded, err := json.Marshal(object)
	if err != nil {
		return nil, fmt.Errorf("encode an EtcdCluster: %w", err)
	}
	cluster := &etcdv1alpha2.EtcdCluster{}
	if err := readable.Into(encoded, cluster, &cluster.ObjectMeta); err != nil {
		return nil, fmt.Errorf("read an EtcdCluster: %w", err)
	}
	return cluster, nil
}

// listControlPlanes returns the control planes whose DataStore points to an etcd in the namespace.
func (r *Reconciler) listControlPlanes(ctx context.Context, namespace string) ([]runtime.Object, error) {
	stores, err := r.listCached(ctx, &kamajiv1alpha1.DataStoreList{}, kamaji.ByEtcdNamespace.Is(namespace))
	if err != nil {
		return nil, err
	}

	var all []runtime.Object
	for _, store := range stores {
		name := store.(client.Object).GetName()
		controlPlanes, err := r.listCached(ctx, &kamajiv1alpha1.TenantControlPlaneList{}, kamaji.ByDataStore.Is(name))
		if err != nil {
			return nil, err
		}
		// The index has a control plane under each DataStore that it refers to. Only the one with its data counts here.
		for _, controlPlane := range controlPlanes {
			if assessment.DataStoreOf(controlPlane.(*kamajiv1alpha1.TenantControlPlane)) == name {
				all = append(all, controlPlane)
			}
		}
	}
	return all, nil
}

// controlPlanesOn returns the control planes that keep their data in an etcd, ordered by namespace and name. Without
// Kamaji there are none.
func (r *Reconciler) controlPlanesOn(
	ctx context.Context, etcd client.ObjectKey,
) ([]*kamajiv1alpha1.TenantControlPlane, error) {
	each := r.eachIn(etcd.Namespace)

	stores := assessment.DataStores{}
	err := each(ctx, &kamajiv1alpha1.DataStoreList{}, func(object runtime.Object) {
		stores.Add(object.(*kamajiv1alpha1.DataStore))
	})
	if meta.IsNoMatchError(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	storeNames := kamaji.DataStoreNames(stores.Of(etcd.Namespace, etcd.Name))

	var found []*kamajiv1alpha1.TenantControlPlane
	err = each(ctx, &kamajiv1alpha1.TenantControlPlaneList{}, func(object runtime.Object) {
		controlPlane := object.(*kamajiv1alpha1.TenantControlPlane)
		if slices.Contains(storeNames, assessment.DataStoreOf(controlPlane)) {
			found = append(found, controlPlane)
		}
	})
	return found, err
}

// collectBackups returns the collector for one pass over a namespace's Backups.
func (r *Reconciler) collectBackups(
	ctx context.Context, namespace string,
) (inventory.Collector[*assessment.BackupCache], error) {
	return assessment.Source{Each: r.eachIn(namespace)}.CollectBackups(ctx, namespace)
}
