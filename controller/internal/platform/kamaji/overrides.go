package kamaji

import (
	"cmp"
	"slices"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// With spec.dataStoreOverrides, a control plane keeps single resources in other DataStores than its main one. Each etcd
// then has a part of its data, below the same prefix.

// transientResources are never restored, so a DataStore with only these has no part that counts.
var transientResources = []string{"/events", "events.k8s.io/events", "coordination.k8s.io/leases"}

// DataOverrides returns the overrides of the resources that a restore brings back.
func DataOverrides(p *kamajiv1alpha1.TenantControlPlane) []kamajiv1alpha1.DataStoreOverride {
	return slices.DeleteFunc(slices.Clone(p.Spec.DataStoreOverrides), func(o kamajiv1alpha1.DataStoreOverride) bool {
		return IsTransient(o.Resource)
	})
}

// StoresByResource returns the DataStore of each resource that has an override, or nil if none has.
func StoresByResource(p *kamajiv1alpha1.TenantControlPlane) map[string]string {
	if len(p.Spec.DataStoreOverrides) == 0 {
		return nil
	}
	stores := map[string]string{}
	for _, override := range p.Spec.DataStoreOverrides {
		stores[override.Resource] = override.DataStore
	}
	return stores
}

// IsTransient reports whether the resource of an override is one that no restore brings back.
func IsTransient(resource string) bool { return slices.Contains(transientResources, resource) }

// DesiredDataStore returns the main DataStore that a control plane has, or is moving to.
func DesiredDataStore(p *kamajiv1alpha1.TenantControlPlane) string {
	return cmp.Or(p.Spec.DataStore, p.Status.Storage.DataStoreName)
}

// KeepsOnlyOverridesIn reports whether a control plane uses the DataStores of an etcd for overrides, and for nothing else.
func KeepsOnlyOverridesIn(p *kamajiv1alpha1.TenantControlPlane, stores []string) bool {
	mainIsHere := slices.Contains(stores, p.Spec.DataStore) || slices.Contains(stores, p.Status.Storage.DataStoreName)
	return !mainIsHere && usesAnyDataStore(p, stores)
}

// OverridesIn returns those of DataOverrides that name one of the DataStores, and the others.
func OverridesIn(p *kamajiv1alpha1.TenantControlPlane, stores []string) (here, elsewhere []kamajiv1alpha1.DataStoreOverride) {
	for _, override := range DataOverrides(p) {
		if slices.Contains(stores, override.DataStore) {
			here = append(here, override)
		} else {
			elsewhere = append(elsewhere, override)
		}
	}
	return here, elsewhere
}
