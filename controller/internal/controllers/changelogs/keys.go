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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=tenantcontrolplanes,verbs=get;list;watch
// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores,verbs=list

// keysChangedAt returns when Kamaji last gave a control plane a CA, a service-account key, or its prefix in an etcd.
func keysChangedAt(o client.Object) (at time.Time) {
	cp, ok := o.(*kamajiv1alpha1.TenantControlPlane)
	if !ok || !cp.DeletionTimestamp.IsZero() {
		return at
	}
	s := cp.Status
	for _, t := range []*metav1.Time{s.Certificates.CA.LastUpdate, s.Certificates.SA.LastUpdate, s.Storage.Setup.LastUpdate} {
		if t != nil && t.After(at) {
			at = t.UTC()
		}
	}
	return at
}

func keysChanged(e event.UpdateEvent) bool {
	return keysChangedAt(e.ObjectNew).After(keysChangedAt(e.ObjectOld))
}

// noteKeys saves when a control plane got its keys, in the ledger of each logged etcd that it uses. Its requests name the control plane.
func (r *Reconciler) noteKeys(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	cp, states := &kamajiv1alpha1.TenantControlPlane{}, &corev1.ConfigMapList{}
	if err := r.Get(ctx, req.NamespacedName, cp); err != nil {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	at := keysChangedAt(cp)
	if ahead := at.Sub(r.Now()); ahead > 0 { // no base could be newer yet
		return reconcile.Result{RequeueAfter: ahead}, nil
	}
	err := r.List(ctx, states, client.InNamespace(r.Namespace), client.HasLabels{logstate.Label}, client.UnsafeDisableDeepCopy) // read-only
	if err != nil || len(states.Items) == 0 || at.IsZero() {
		return reconcile.Result{}, err
	}
	stores := &kamajiv1alpha1.DataStoreList{}
	if name := cp.Status.Storage.DataStoreName; name != "" {
		if err := r.Reader.List(ctx, stores, client.MatchingFields{"metadata.name": name}); err != nil {
			return reconcile.Result{}, fmt.Errorf("read DataStore %q: %w", name, err)
		}
	}
	for i := range states.Items {
		if key := logstate.ApplicationOf(&states.Items[i]); len(kamaji.DataStoresOf(stores.Items, key.Namespace, key.Name)) > 0 {
			err = errors.Join(err, r.updateLedger(ctx, key, func(s *logstate.State) bool {
				newer := at.After(s.Ledger.KeysChanged)
				s.Ledger.KeysChanged = at
				return newer
			}))
		}
	}
	return reconcile.Result{}, err
}
