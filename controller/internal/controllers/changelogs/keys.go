package changelogs

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=tenantcontrolplanes,verbs=get;list;watch
// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores,verbs=list

// keysChangedAt returns when Kamaji last gave a control plane a CA, a service-account key, or its prefix in an etcd. It
// returns zero for a control plane that is being deleted.
func keysChangedAt(object client.Object) time.Time {
	controlPlane, ok := object.(*kamajiv1alpha1.TenantControlPlane)
	if !ok || !controlPlane.DeletionTimestamp.IsZero() {
		return time.Time{}
	}

	updates := []*metav1.Time{
		controlPlane.Status.Certificates.CA.LastUpdate,
		controlPlane.Status.Certificates.SA.LastUpdate,
		controlPlane.Status.Storage.Setup.LastUpdate,
	}
	var latest time.Time
	for _, update := range updates {
		if update != nil && update.After(latest) {
			latest = update.UTC()
		}
	}
	return latest
}

func keysChanged(e event.UpdateEvent) bool {
	return keysChangedAt(e.ObjectNew).After(keysChangedAt(e.ObjectOld))
}

// noteKeys is the reconciler of the controller change-log-keys. Its requests name a control plane. If the control
// plane's etcd has a change log, noteKeys saves in the ledger when the control plane got its keys. requestBase then
// requests a base that has these keys.
func (r *Reconciler) noteKeys(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	controlPlane := &kamajiv1alpha1.TenantControlPlane{}
	if err := r.Get(ctx, req.NamespacedName, controlPlane); err != nil {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}

	changedAt := keysChangedAt(controlPlane)
	// A time in the future is saved only once it has come, because until then every base would count as outdated.
	if ahead := changedAt.Sub(r.Now()); ahead > 0 {
		return reconcile.Result{RequeueAfter: ahead}, nil
	}

	states := &corev1.ConfigMapList{}
	// The ConfigMaps are only read, so they need not be copied from the cache.
	err := r.List(ctx, states, client.InNamespace(r.Namespace), client.HasLabels{changelogstate.Label},
		client.UnsafeDisableDeepCopy)
	if err != nil {
		return reconcile.Result{}, err
	}
	if len(states.Items) == 0 || changedAt.IsZero() {
		return reconcile.Result{}, nil
	}

	dataStores := &kamajiv1alpha1.DataStoreList{}
	if name := controlPlane.Status.Storage.DataStoreName; name != "" {
		if err := r.Uncached.List(ctx, dataStores, client.MatchingFields{"metadata.name": name}); err != nil {
			return reconcile.Result{}, fmt.Errorf("read DataStore %q: %w", name, err)
		}
	}

	var errs []error
	for i := range states.Items {
		application := changelogstate.ApplicationOf(&states.Items[i])
		usesEtcd := len(kamaji.DataStoresOf(dataStores.Items, application.Namespace, application.Name)) > 0
		if usesEtcd {
			errs = append(errs, r.saveKeysChanged(ctx, application, changedAt))
		}
	}
	return reconcile.Result{}, errors.Join(errs...)
}

// saveKeysChanged sets Ledger.KeysChanged, unless the ledger has a later time already.
func (r *Reconciler) saveKeysChanged(ctx context.Context, key client.ObjectKey, changedAt time.Time) error {
	return r.updateLedger(ctx, key, func(state *changelogstate.State) bool {
		if !changedAt.After(state.Ledger.KeysChanged) {
			return false
		}
		state.Ledger.KeysChanged = changedAt
		return true
	})
}
