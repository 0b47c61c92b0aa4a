// Package identities lets a Kubernetes application with its own etcd return after its deletion, and expires its data
// if it does not. Each control plane that a Backup of that etcd lists goes through these stages:
//
//  1. While it lives, its identity Secret follows its keys, values, pools and maxAge (save.go).
//  2. When the deletion of its HelmRelease begins, the identity is frozen, and the change log is flushed (deletion.go).
//  3. When the control plane is deleted, it gets its last Backup (references.go), and its Backups get the annotations
//     from which tenants and other controllers learn of the deletion (annotate.go).
//  4. When its date has come, its scheduled Backups are marked for deletion (expiry.go).
//  5. When no Backup lists it any more, its identity is deleted.
//
// The controller sets no finalizer, so it never delays a deletion. If it misses one, the application can still return,
// and its data never expire.
package identities

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// reconcileTimeout keeps a webhook that hangs in one namespace from occupying a worker.
const reconcileTimeout = time.Minute

// Reconciler maintains the identities of one application. Its requests name the application.
type Reconciler struct {
	deps.Common
	// Namespace is the controller's own namespace, which has the state of the change logs.
	Namespace string

	// withIdentity maps an application to the []types.UID of its identities. Secrets are never listed, so this is how an
	// identity is found after a user has deleted all its Backups at once.
	withIdentity sync.Map
}

// Reconcile implements reconcile.Reconciler. An application without Backups costs no request to the API server.
func (r *Reconciler) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, reconcileTimeout)
	defer cancel()

	entry, _ := r.withIdentity.Load(req.NamespacedName)
	remembered, _ := entry.([]types.UID)
	if len(remembered) == 0 {
		if found, err := r.hasBackups(ctx, req.NamespacedName); !found {
			return reconcile.Result{}, err
		}
	}
	app, err := r.observe(ctx, req.NamespacedName)
	if err != nil {
		return reconcile.Result{}, err
	}

	uids := app.listedControlPlanes()
	for _, uid := range remembered {
		uids[uid] = true
	}
	var result reconcile.Result
	var kept []types.UID
	var errs []error
	for _, uid := range slices.Sorted(maps.Keys(uids)) {
		cp := app.controlPlane(uid)
		wait, err := r.reconcileControlPlane(ctx, cp)
		if err != nil || cp.identity != nil {
			kept = append(kept, uid)
		}
		// A namespace that is being deleted accepts no new object, and takes its Backups and identities with it.
		if !apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
			errs = append(errs, err)
		}
		isSoonest := result.RequeueAfter == 0 || wait < result.RequeueAfter
		if wait > 0 && isSoonest {
			result.RequeueAfter = wait
		}
	}

	if r.withIdentity.Store(app.ObjectKey, kept); len(kept) == 0 {
		r.withIdentity.Delete(app.ObjectKey)
	}
	if err := errors.Join(errs...); err != nil {
		return reconcile.Result{}, err
	}
	return result, nil
}

// reconcileControlPlane returns when to look again, or 0.
func (r *Reconciler) reconcileControlPlane(ctx context.Context, cp *controlPlane) (_ time.Duration, err error) {
	if cp.identity, err = identity.Read(ctx, r.Uncached, cp.Namespace, cp.uid); err != nil {
		return 0, err
	}
	switch {
	case len(cp.sources) == 0:
		return 0, r.forget(ctx, cp)
	case cp.lives():
		return 0, r.saveLiving(ctx, cp)
	case cp.identity == nil && len(cp.references) == 0:
		// It was deleted before this controller kept identities, or its Backups were imported.
		return 0, nil
	}

	if err := r.saveDeleted(ctx, cp); err != nil {
		return 0, err
	}
	// The annotations protect the Backups, so they are set even if a reference cannot be written.
	if err := errors.Join(r.maintainReferences(ctx, cp), r.annotateBackups(ctx, cp)); err != nil {
		return 0, err
	}
	if err := r.removeOrphans(ctx, cp); err != nil {
		return 0, err
	}
	return r.expire(ctx, cp)
}

// forget deletes the identity of a control plane that no Backup lists. Its references come last, because after a
// restart they are all that leads to the identity.
func (r *Reconciler) forget(ctx context.Context, cp *controlPlane) error {
	if cp.identity == nil {
		return r.removeOrphans(ctx, cp)
	}
	// The sources were selected by a label, which a user may have removed.
	all, err := r.listBackups(ctx, client.InNamespace(cp.Namespace))
	if err != nil {
		return err
	}
	if slices.ContainsFunc(all, cp.isListedIn) {
		return nil
	}
	if err := identity.Delete(ctx, r.Client, cp.identity); err != nil {
		return err
	}
	cp.identity = nil
	return r.removeOrphans(ctx, cp)
}
