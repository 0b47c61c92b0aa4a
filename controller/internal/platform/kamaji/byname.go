package kamaji

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=tenantcontrolplanes,verbs=get

// maxReadsByName is how many control planes are read one by one. More are taken from one list, so that the requests for
// a widely shared etcd do not use up the caller's deadline.
const maxReadsByName = 50

// readsByNameTimeout leaves the caller time for a list, which the API server can answer from its cache.
const readsByNameTimeout = 3 * time.Second

// indexedControlPlanes is like ControlPlanes, but reads only the objects that concern the cluster. The cache may lag,
// so it supplies only names, and every object comes from the API server. After an error, the caller must list.
func (f *Finder) indexedControlPlanes(
	ctx context.Context, namespace, cluster string,
) ([]string, []kamajiv1alpha1.TenantControlPlane, error) {
	stores, err := f.indexedDataStores(ctx, namespace, cluster)
	if err != nil {
		return nil, nil, err
	}
	if len(stores) == 0 {
		// Only a list can tell an etcd without a DataStore from one whose DataStore has not reached the cache.
		return nil, nil, errors.New("the cache has no DataStore of this etcd")
	}

	candidates := sets.New[client.ObjectKey]()
	for i := range stores {
		cached := &kamajiv1alpha1.TenantControlPlaneList{}
		if err := f.Index.list(ctx, cached, ByDataStore, stores[i].Name); err != nil {
			return nil, nil, err
		}
		for j := range cached.Items {
			candidates.Insert(client.ObjectKeyFromObject(&cached.Items[j]))
		}

		// Kamaji's own record adds the control planes that have not reached the cache.
		for _, user := range stores[i].Status.UsedBy {
			userNamespace, userName, _ := strings.Cut(user, "/")
			candidates.Insert(client.ObjectKey{Namespace: userNamespace, Name: userName})
		}
	}

	names := DataStoreNames(stores)
	controlPlanes, err := f.ControlPlanesNamed(ctx, candidates)
	return names, UsersOf(controlPlanes, names), err
}

// indexedDataStores returns the DataStores that point at a cluster both in the cache and on the API server.
func (f *Finder) indexedDataStores(ctx context.Context, namespace, cluster string) ([]kamajiv1alpha1.DataStore, error) {
	cached := &kamajiv1alpha1.DataStoreList{}
	if err := f.Index.list(ctx, cached, ByEtcdNamespace, namespace); err != nil {
		return nil, err
	}

	var stores []kamajiv1alpha1.DataStore
	for _, name := range DataStoreNames(DataStoresOf(cached.Items, namespace, cluster)) {
		found, err := f.DataStores(ctx, namespace, cluster, Named(name))
		if err != nil {
			return nil, err
		}
		stores = append(stores, found...)
	}
	return stores, nil
}

// Named limits a list to one object. The controller may list DataStores, but not get them.
func Named(name string) client.ListOption { return client.MatchingFields{"metadata.name": name} }

// ControlPlanesNamed returns those of the named control planes that exist, in any order.
func (f *Finder) ControlPlanesNamed(
	ctx context.Context, keys sets.Set[client.ObjectKey],
) ([]kamajiv1alpha1.TenantControlPlane, error) {
	if len(keys) <= maxReadsByName {
		if found, err := f.getControlPlanes(ctx, keys); err == nil {
			return found, nil
		}
	}
	all, err := f.AllControlPlanes(ctx)
	isOther := func(p kamajiv1alpha1.TenantControlPlane) bool { return !keys.Has(client.ObjectKeyFromObject(&p)) }
	return slices.DeleteFunc(all, isOther), err
}

func (f *Finder) getControlPlanes(
	ctx context.Context, keys sets.Set[client.ObjectKey],
) ([]kamajiv1alpha1.TenantControlPlane, error) {
	ctx, cancel := context.WithTimeout(ctx, readsByNameTimeout)
	defer cancel()

	var found []kamajiv1alpha1.TenantControlPlane
	for key := range keys {
		if !backupsv1alpha1.PossibleName(key.Namespace) || !backupsv1alpha1.PossibleName(key.Name) {
			continue
		}
		var controlPlane kamajiv1alpha1.TenantControlPlane
		err := f.Reader.Get(ctx, key, &controlPlane)
		if isAbsent(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read TenantControlPlane %s: %w", key, err)
		}
		found = append(found, controlPlane)
	}
	return found, nil
}
