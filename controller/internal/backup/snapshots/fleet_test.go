package snapshots

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

// fleet is a real API server with Kamaji's objects. Each DataStore is named after the namespace of its etcd.
type fleet struct {
	*testing.T
	env *shared.Env
	// read counts the Kamaji objects that the API server and the caches have returned.
	read int
}

func dataStore(name string, usedBy ...string) *kamajiv1alpha1.DataStore {
	store := &kamajiv1alpha1.DataStore{Name: name, UID: uuid.NewUUID()}
	store.SetGroupVersionKind(kamajiv1alpha1.GroupVersion.WithKind("DataStore"))
	store.Spec.Driver = kamajiv1alpha1.DriverEtcd
	store.Spec.Endpoints = []string{"etcd." + name + ".svc:2379"}
	store.Status.UsedBy = usedBy
	return store
}

func controlPlane(namespace, name, specStore, statusStore string) *kamajiv1alpha1.TenantControlPlane {
	p := &kamajiv1alpha1.TenantControlPlane{Namespace: namespace, Name: name, UID: uuid.NewUUID()}
	p.SetGroupVersionKind(kamajiv1alpha1.GroupVersion.WithKind("TenantControlPlane"))
	p.Spec.DataStore = specStore
	p.Status.Storage.DataStoreName = statusStore
	return p
}

// put creates or replaces objects. For speed, it writes directly to the API server's storage.
func (f *fleet) put(objects ...client.Object) {
	f.Helper()
	encoded := map[string]json.RawMessage{}
	for _, o := range objects {
		raw, err := json.Marshal(o)
		require.NoError(f, err)
		resource := strings.ToLower(o.GetObjectKind().GroupVersionKind().Kind) + "s"
		encoded[path.Join(kamajiv1alpha1.GroupVersion.Group, resource, o.GetNamespace(), o.GetName())] = raw
	}
	require.NoError(f, f.env.Kube.Plant(f.Context(), encoded))

	// Backups read from the API server's watch cache, so wait until it has caught up.
	for _, list := range []client.ObjectList{&kamajiv1alpha1.DataStoreList{}, &kamajiv1alpha1.TenantControlPlaneList{}} {
		require.EventuallyWithT(f, func(t *assert.CollectT) {
			require.NoError(t, f.env.Client.List(f.Context(), list, client.Limit(1)))
			notOlder := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: list.GetResourceVersion()}}
			require.NoError(t, f.env.Client.List(f.Context(), list, notOlder, kamaji.Named("none")))
		}, 3*time.Minute, 50*time.Millisecond)
	}
}

// countingCache counts the objects of its lists.
type countingCache struct {
	cache.Cache
	read *int
}

func (c countingCache) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	err := c.Cache.List(ctx, list, opts...)
	*c.read += meta.LenList(list)
	return err
}

// startIndex returns an index on a new cache. After freeze, the cache keeps its objects and sees no more changes.
func (f *fleet) startIndex(config *rest.Config, mapper meta.RESTMapper) (index *kamaji.Index, freeze func()) {
	f.Helper()
	informers, err := cache.New(config, cache.Options{Scheme: f.env.Client.Scheme(), Mapper: mapper})
	require.NoError(f, err)
	ctx, cancel := context.WithCancel(f.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = informers.Start(ctx) })
	require.True(f, informers.WaitForCacheSync(ctx))
	return &kamaji.Index{Cache: countingCache{informers, &f.read}}, func() { cancel(); running.Wait() }
}

func (f *fleet) sync(index *kamaji.Index) {
	f.Helper()
	for _, field := range []kamaji.Field{kamaji.ByEtcdNamespace, kamaji.ByDataStore} {
		require.NoError(f, index.Add(f.Context(), field))
	}
	require.True(f, index.Cache.WaitForCacheSync(f.Context()))
}

// frozenIndex returns an index that has the current objects, and lags from now on.
func (f *fleet) frozenIndex() *kamaji.Index {
	f.Helper()
	index, freeze := f.startIndex(f.env.Config, f.env.Client.RESTMapper())
	f.sync(index)
	freeze()
	return index
}

func (f *fleet) manager(index *kamaji.Index) Manager {
	count := func(o runtime.Object, n int) {
		kind, err := f.env.Client.GroupVersionKindFor(o)
		require.NoError(f, err)
		if kind.Group == kamajiv1alpha1.GroupVersion.Group {
			f.read += n
		}
	}
	return Manager{Kamaji: index, Reader: deps.Uncached{Reader: interceptor.NewClient(f.env.Client, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			count(o, 1)
			return c.Get(ctx, key, o, opts...)
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			err := c.List(ctx, list, opts...)
			count(list, meta.LenList(list))
			return err
		},
	})}}
}

// requireRecorded checks that the index and the lists lead to the same record, with these control planes.
func (f *fleet) requireRecorded(index *kamaji.Index, namespace string, names ...string) {
	f.Helper()
	m := f.manager(index)
	record := m.ControlPlanes(f.Context(), namespace, "etcd")
	require.Equal(f, f.manager(nil).ControlPlanes(f.Context(), namespace, "etcd"), record)
	require.Equal(f, record, m.recheckControlPlanes(f.Context(), record, time.Time{}))

	var entries backupstrategy.ControlPlanes
	require.NoError(f, json.Unmarshal([]byte(record), &entries))
	var recorded []string
	for _, entry := range entries {
		recorded = append(recorded, entry.Name)
	}
	require.Equal(f, names, recorded)
}

// readsOfBackup runs each step of a backup that reads Kamaji's objects, and returns how many they have read.
func (f *fleet) readsOfBackup(index *kamaji.Index, namespace string) int {
	f.Helper()
	f.read = 0
	m := f.manager(index)
	record := m.recheckControlPlanes(f.Context(), m.ControlPlanes(f.Context(), namespace, "etcd"), time.Time{})
	backup := builder.Backup(namespace, "b").WithDriverMetadata(backupsv1alpha1.MetadataControlPlanes, record).Build()

	inManifest, err := recovery.ControlPlanesOf(f.Context(), m.Reader, backup)
	require.NoError(f, err)
	require.Len(f, inManifest, 1)
	for _, step := range []string{"sealing", "mirroring"} {
		built, err := recovery.Build(f.Context(), m.Reader, backup)
		require.NoError(f, err, step)
		require.Len(f, built.Document.ControlPlanes, 1, step)
	}
	return f.read
}

// readsPerBackup is the count for an etcd with one DataStore and one control plane. Both are read from the cache, for
// the record, for sealing and for mirroring. The control plane is read once more after the snapshot.
const readsPerBackup = 9

// fakeLateMapper knows no kind until installed is set.
type fakeLateMapper struct {
	meta.RESTMapper
	installed atomic.Bool
}

func (m *fakeLateMapper) RESTMapping(kind schema.GroupKind, versions ...string) (*meta.RESTMapping, error) {
	if !m.installed.Load() {
		return nil, &meta.NoKindMatchError{GroupKind: kind}
	}
	return m.RESTMapper.RESTMapping(kind, versions...)
}

func TestFindingControlPlanesInAFleet(t *testing.T) {
	server := &shared.ControlPlane{Name: "snapshots"}
	t.Cleanup(server.Stop)
	e := server.Env(t)
	run := func(name string, test func(*fleet)) {
		t.Run(name, func(t *testing.T) { test(&fleet{T: t, env: e}) })
	}

	run("spec, status and overrides count", func(f *fleet) {
		events := controlPlane("a-child", "events", "other", "other")
		events.Spec.DataStoreOverrides = []kamajiv1alpha1.DataStoreOverride{{Resource: "/events", DataStore: "a"}}
		f.put(dataStore("a"), events, controlPlane("a", "unrelated", "other", "other"),
			controlPlane("a", "arriving", "a", "other"), controlPlane("a", "leaving", "other", "a"))
		f.requireRecorded(f.frozenIndex(), "a", "events", "arriving", "leaving")
	})

	run("the cache has outdated control planes", func(f *fleet) {
		deleted := controlPlane("b", "deleted", "b", "b")
		restored := controlPlane("b", "half-restored", "b", "b")
		f.put(dataStore("b"), deleted, restored, controlPlane("b", "moved", "b", "b"), controlPlane("b", "recreated", "b", "b"))
		index := f.frozenIndex()
		require.NoError(f, e.Client.Delete(f.Context(), deleted))
		restored.Annotations = map[string]string{backupsv1alpha1.AnnotationHalfRestored: "true"}
		f.put(restored, controlPlane("b", "moved", "other", "other"), controlPlane("b", "recreated", "b", "b"))
		f.requireRecorded(index, "b", "half-restored", "recreated")
	})

	run("the cache lacks a control plane", func(f *fleet) {
		f.put(dataStore("c"))
		index := f.frozenIndex()
		f.put(dataStore("c", "c/new", "c/gone", "invalid"), controlPlane("c", "new", "c", "c"))
		f.requireRecorded(index, "c", "new")
	})

	run("the cache lacks the DataStore", func(f *fleet) {
		index := f.frozenIndex()
		f.put(dataStore("d"), controlPlane("d", "new", "d", "d"))
		f.requireRecorded(index, "d", "new")
	})

	run("the DataStore now points at another etcd", func(f *fleet) {
		store := dataStore("e")
		f.put(store, controlPlane("e", "kube", "e", "e"))
		index := f.frozenIndex()
		store.Spec.Endpoints = []string{"etcd.other.svc:2379"}
		f.put(store)
		f.requireRecorded(index, "e")
	})

	run("a watch is failing", func(f *fleet) {
		f.put(dataStore("f"))
		index := f.frozenIndex()
		index.WatchFailing = func() bool { return true }
		f.put(controlPlane("f", "new", "f", ""))
		f.requireRecorded(index, "f", "new")
	})

	run("the cache never syncs", func(f *fleet) {
		f.put(dataStore("g"), controlPlane("g", "kube", "g", "g"))
		forbidden := rest.CopyConfig(e.Config)
		forbidden.Impersonate.UserName = "without-permissions"
		index, _ := f.startIndex(forbidden, e.Client.RESTMapper())
		f.requireRecorded(index, "g", "kube")
	})

	run("Kamaji is installed after the cache has started", func(f *fleet) {
		mapper := &fakeLateMapper{RESTMapper: e.Client.RESTMapper()}
		index, _ := f.startIndex(e.Config, mapper)
		f.put(dataStore("h"), controlPlane("h", "kube", "h", "h"))
		f.requireRecorded(index, "h", "kube")
		mapper.installed.Store(true)
		f.sync(index)
		require.Equal(f, readsPerBackup, f.readsOfBackup(index, "h"))
	})

	run("a read that hangs is neither an absence nor a deletion", func(f *fleet) {
		f.put(dataStore("i"), controlPlane("i", "kube", "i", "i"))
		m := f.manager(f.frozenIndex())
		record := m.ControlPlanes(f.Context(), "i", "etcd")
		m.Reader = deps.Uncached{Reader: interceptor.NewClient(e.Client, interceptor.Funcs{
			Get: func(ctx context.Context, _ client.WithWatch, _ client.ObjectKey, _ client.Object, _ ...client.GetOption) error {
				<-ctx.Done()
				return ctx.Err()
			},
		})}
		require.Equal(f, record, m.ControlPlanes(f.Context(), "i", "etcd"))
		require.Equal(f, record, m.recheckControlPlanes(f.Context(), record, time.Time{}))
	})

	run("many control planes share the etcd", func(f *fleet) {
		objects := []client.Object{dataStore("j")}
		var names []string
		for i := range 60 {
			names = append(names, fmt.Sprintf("kube-%02d", i))
			objects = append(objects, controlPlane("j", names[i], "j", "j"))
		}
		f.put(objects...)
		f.requireRecorded(f.frozenIndex(), "j", names...)
	})

	run("a backup reads as many objects with 2,000 tenants as with 20", func(f *fleet) {
		for _, tenants := range []int{20, 2_000} {
			var objects []client.Object
			for i := range tenants {
				name := fmt.Sprintf("tenant-%d", i)
				objects = append(objects, dataStore(name, name+"/kube"), controlPlane(name, "kube", name, name))
			}
			f.put(objects...)
			reads := f.readsOfBackup(f.frozenIndex(), "tenant-7")
			f.Logf("%d tenants: a backup reads %d Kamaji objects", tenants, reads)
			require.Equal(f, readsPerBackup, reads)
		}
	})
}
