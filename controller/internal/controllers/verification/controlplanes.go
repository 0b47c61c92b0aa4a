package verification

import (
	"context"
	"fmt"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores;tenantcontrolplanes,verbs=list

// controlPlanesTTL avoids listing all control planes for each of the nightly backups, which arrive within minutes.
const controlPlanesTTL = time.Minute

// controlPlaneCache caches Kamaji's DataStores and TenantControlPlanes.
type controlPlaneCache struct {
	mu     sync.Mutex
	at     time.Time
	stores []kamajiv1alpha1.DataStore
	all    []kamajiv1alpha1.TenantControlPlane
}

// usersOf returns the control planes that use a tenant's etcd. Without Kamaji there are none.
func (p *controlPlaneCache) usersOf(
	ctx context.Context, reader client.Reader, now time.Time, namespace, application string,
) ([]kamajiv1alpha1.TenantControlPlane, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.at) >= controlPlanesTTL {
		if err := p.read(ctx, reader); err != nil {
			return nil, err
		}
		p.at = now
	}
	var names []string
	for _, s := range kamaji.DataStoresOf(p.stores, namespace, application) {
		names = append(names, s.Name)
	}
	return kamaji.UsersOf(p.all, names), nil
}

// manifestEntries describes control planes for a manifest.
func manifestEntries(controlPlanes []kamajiv1alpha1.TenantControlPlane) []backupstrategy.ManifestControlPlane {
	var found []backupstrategy.ManifestControlPlane
	for i := range controlPlanes {
		found = append(found, recovery.Describe(&controlPlanes[i]))
	}
	return found
}

func (p *controlPlaneCache) read(ctx context.Context, reader client.Reader) error {
	stores, all := &kamajiv1alpha1.DataStoreList{}, &kamajiv1alpha1.TenantControlPlaneList{}
	for _, list := range []client.ObjectList{stores, all} {
		if err := reader.List(ctx, list); err != nil && !meta.IsNoMatchError(err) && !apierrors.IsNotFound(err) {
			return fmt.Errorf("list control planes: %w", err)
		}
	}
	for i := range all.Items {
		all.Items[i].ManagedFields = nil
	}
	p.stores, p.all = stores.Items, all.Items
	return nil
}
