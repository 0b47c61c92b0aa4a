package recovery

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// maxDataStoreReads is how many DataStores are read by name before all are listed. A tenant can make a Backup refer to
// any number of them.
const maxDataStoreReads = 10

// dataStores finds out which DataStores point at an etcd. It uses no cache, because the answer decides whose keys are
// stored with the etcd's snapshot.
type dataStores struct {
	finder kamaji.Finder
	etcd   client.ObjectKey

	// onEtcd has the names of the DataStores that were found to point at the etcd.
	onEtcd     []string
	readByName []string
	listedAll  bool
}

// readFor reads the DataStores that a control plane refers to, unless they are known already.
func (d *dataStores) readFor(ctx context.Context, cp *kamajiv1alpha1.TenantControlPlane) error {
	for _, name := range kamaji.DataStoresUsedBy(cp) {
		if d.listedAll || slices.Contains(d.readByName, name) {
			continue
		}
		if len(d.readByName) == maxDataStoreReads {
			d.listedAll = true
			return d.read(ctx)
		}
		d.readByName = append(d.readByName, name)
		if err := d.read(ctx, kamaji.Named(name)); err != nil {
			return err
		}
	}
	return nil
}

func (d *dataStores) read(ctx context.Context, opts ...client.ListOption) error {
	stores, err := d.finder.DataStores(ctx, d.etcd.Namespace, d.etcd.Name, opts...)
	d.onEtcd = append(d.onEtcd, kamaji.DataStoreNames(stores)...)
	return err
}
