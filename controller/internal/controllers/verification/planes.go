package verification

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores;tenantcontrolplanes,verbs=list

// planesAge is how old a list of control planes may be: a night's backups come within minutes, and each would list those of the whole platform.
const planesAge = time.Minute

// planes knows which control planes live on which etcd.
type planes struct {
	mu     sync.Mutex
	at     time.Time
	stores []kamajiv1alpha1.DataStore
	all    []kamajiv1alpha1.TenantControlPlane
}

// of gives the control planes whose data are in a tenant's etcd. Without Kamaji there are none.
func (p *planes) of(ctx context.Context, reader client.Reader, now time.Time, namespace, application string) ([]kamajiv1alpha1.TenantControlPlane, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.at) >= planesAge {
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

// described is what a manifest says of control planes.
func described(planes []kamajiv1alpha1.TenantControlPlane) []backupstrategy.ManifestControlPlane {
	var found []backupstrategy.ManifestControlPlane
	for i := range planes {
		plane := &planes[i]
		found = append(found, backupstrategy.ManifestControlPlane{
			Namespace: plane.Namespace, Name: plane.Name, DataStore: cmp.Or(plane.Status.Storage.DataStoreName, plane.Spec.DataStore),
			DataStoreSchema: kamaji.SchemaOf(plane), DataStoreUsername: cmp.Or(plane.Status.Storage.Setup.User, plane.Spec.DataStoreUsername),
		})
	}
	return found
}

func (p *planes) read(ctx context.Context, reader client.Reader) error {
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
