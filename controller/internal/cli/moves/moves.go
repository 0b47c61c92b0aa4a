// Package moves finds out on which etcd a control plane runs now, and on which it ran before. Kamaji moves a control
// plane by copying its keys to another DataStore. The previous etcd keeps those keys, the Backups and the change log.
//
// All reads use the user's own permissions. If one fails, nothing is known about a move.
package moves

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

type controlPlane = kamajiv1alpha1.TenantControlPlane

// Map has the DataStores and the control planes of all namespaces, as seen from one etcd.
type Map struct {
	// Users are the control planes that refer to this etcd in any way.
	Users []controlPlane

	reader client.Reader
	here   client.ObjectKey
	stores []kamajiv1alpha1.DataStore
	all    []controlPlane
}

// Load reads the Map of an etcd. It is empty without Kamaji.
func Load(ctx context.Context, reader client.Reader, etcd client.ObjectKey) (*Map, error) {
	m := &Map{reader: reader, here: etcd}
	finder := kamaji.Finder{Reader: deps.Uncached{Reader: reader}}
	var err error
	if m.stores, err = finder.AllDataStores(ctx); err != nil || len(m.stores) == 0 {
		return m, err
	}
	m.all, err = finder.AllControlPlanes(ctx)
	m.Users = kamaji.UsersOf(m.all, kamaji.DataStoreNames(kamaji.DataStoresOf(m.stores, etcd.Namespace, etcd.Name)))
	return m, err
}

// etcdOfStore returns the etcd whose Services all endpoints of a DataStore name. Otherwise the result is empty.
func (m *Map) etcdOfStore(name string) client.ObjectKey {
	i := slices.IndexFunc(m.stores, func(store kamajiv1alpha1.DataStore) bool { return store.Name == name })
	if i < 0 {
		return client.ObjectKey{}
	}
	return kamaji.OnlyClusterOf(&m.stores[i])
}

// etcdOf returns the etcd on which a control plane runs. It is empty if that is unknown, and during a migration.
func (m *Map) etcdOf(plane *controlPlane) client.ObjectKey {
	current := plane.Status.Storage.DataStoreName
	if plane.Spec.DataStore != current || plane.Status.Kubernetes.Version.Status == kamajiv1alpha1.VersionMigrating {
		return client.ObjectKey{}
	}
	return m.etcdOfStore(current)
}

// isAnotherEtcd reports whether an EtcdCluster exists, and is not this one. Any other Service could be an alias.
func (m *Map) isAnotherEtcd(ctx context.Context, etcd client.ObjectKey) bool {
	cluster, err := lineage.RunningCluster(ctx, m.reader, etcd.Namespace, etcd.Name)
	return err == nil && cluster != nil && etcd != m.here
}

// sighting is the entry of a control plane in a Backup.
type sighting struct {
	backupstrategy.ManifestControlPlane
	backup *backupsv1alpha1.Backup
}

func (s sighting) etcd() client.ObjectKey {
	return client.ObjectKey{Namespace: s.backup.Namespace, Name: s.backup.Spec.ApplicationRef.Name}
}

// sightings returns the wanted entries in the Backups of a namespace, or of all, newest first. A Backup of one control
// plane does not count, because it may have been exported from another etcd.
func (m *Map) sightings(ctx context.Context, namespace string, wanted func(sighting) bool) ([]sighting, error) {
	var found []sighting
	err := command.Each(ctx, m.reader, &backupsv1alpha1.BackupList{}, func(b *backupsv1alpha1.Backup) {
		if !backupstrategy.IsEtcdApplication(b.Spec.ApplicationRef) || backupstrategy.KindOf(b).OfOneControlPlane() {
			return
		}
		var kept *backupsv1alpha1.Backup
		for _, entry := range backupstrategy.ControlPlanesIn(b) {
			if wanted(sighting{entry, b}) {
				if kept == nil {
					kept = b.DeepCopy()
				}
				found = append(found, sighting{entry, kept})
			}
		}
	}, client.InNamespace(namespace))

	slices.SortStableFunc(found, func(a, b sighting) int {
		return b.backup.Spec.TakenAt.Compare(a.backup.Spec.TakenAt.Time)
	})
	return found, err
}
