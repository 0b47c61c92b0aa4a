package kamaji

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores;tenantcontrolplanes,verbs=list;watch

// Field is an indexed field of a kind in the cache.
type Field struct {
	Kind   client.Object
	Name   string
	Values client.IndexerFunc
}

var (
	// ByEtcdNamespace selects the DataStores that point into a namespace.
	ByEtcdNamespace = Field{
		Kind:   &kamajiv1alpha1.DataStore{},
		Name:   "kamaji.etcdNamespace",
		Values: func(o client.Object) []string { return NamespacesOf(o.(*kamajiv1alpha1.DataStore)) },
	}
	// ByDataStore selects the control planes that refer to a DataStore in their spec, status or overrides.
	ByDataStore = Field{
		Kind:   &kamajiv1alpha1.TenantControlPlane{},
		Name:   "kamaji.dataStore",
		Values: func(o client.Object) []string { return DataStoresUsedBy(o.(*kamajiv1alpha1.TenantControlPlane)) },
	}
)

// Is selects the objects that have a value in the field.
func (f Field) Is(value string) client.MatchingFields { return client.MatchingFields{f.Name: value} }

// Index looks up Kamaji's objects in a cache. All users of a cache must share one Index.
type Index struct {
	Cache cache.Cache
	// WatchFailing, if set, reports whether a watch is failing, so that the cache may be far behind.
	WatchFailing func() bool

	mu    sync.Mutex
	added []string // the names of the indexed fields
}

// Add indexes a field, unless it is indexed already. This starts the informer of its kind, so only the leader calls it.
func (x *Index) Add(ctx context.Context, field Field) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if slices.Contains(x.added, field.Name) {
		return nil
	}
	if err := x.Cache.IndexField(ctx, field.Kind, field.Name, field.Values); err != nil {
		return fmt.Errorf("index %s: %w", field.Name, err)
	}
	x.added = append(x.added, field.Name)
	return nil
}

// list fills a list with the cache's own objects, which must not be modified. It never waits for the cache to sync.
func (x *Index) list(ctx context.Context, list client.ObjectList, field Field, value string) error {
	if x.WatchFailing != nil && x.WatchFailing() {
		return errors.New("a watch is failing")
	}
	if err := x.Add(ctx, field); err != nil {
		return err
	}
	informer, err := x.Cache.GetInformer(ctx, field.Kind, cache.BlockUntilSynced(false))
	if err != nil {
		return err
	}
	if !informer.HasSynced() {
		return errors.New("the cache has not synced")
	}
	return x.Cache.List(ctx, list, field.Is(value), client.UnsafeDisableDeepCopy)
}
