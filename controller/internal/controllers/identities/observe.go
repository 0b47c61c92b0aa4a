package identities

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/reference"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get;list;watch
// +kubebuilder:rbac:groups=helm.toolkit.fluxcd.io,resources=helmreleases,verbs=get;list;watch
// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=tenantcontrolplanes,verbs=get;list;watch

var backupKind = backupsv1alpha1.GroupVersion.WithKind("Backup")

// application is what has the name of an application now. It is read from the API server, because two caches can show
// the steps of a deletion in the wrong order.
type application struct {
	client.ObjectKey
	now time.Time
	// current and release are empty if they do not exist.
	current *kamajiv1alpha1.TenantControlPlane
	release *fluxv2.HelmRelease
	// ofEtcd has the Backups of its own etcd, newest first, and allReferences those of the application. Both span all
	// control planes that have had this name.
	ofEtcd, allReferences []*backupsv1alpha1.Backup
}

// controlPlane is one of the control planes that have had an application's name.
type controlPlane struct {
	*application
	uid types.UID
	// identity is nil if there is none.
	identity *identity.Identity
	// sources are the Backups of the etcd that list the control plane, newest first.
	sources, references []*backupsv1alpha1.Backup
	// replaced is the result of isReplaced, once that is known.
	replaced *bool
}

func ofOwnEtcd(application string) client.MatchingLabels {
	return client.MatchingLabels{backupsv1alpha1.LabelApplication: cozystack.OwnEtcdName(application)}
}

func ofApplication(application string) client.MatchingLabels {
	return client.MatchingLabels{backupsv1alpha1.LabelKubernetes: application}
}

// hasBackups reports whether the cache has a Backup of an application's own etcd, or a reference to one.
func (r *Reconciler) hasBackups(ctx context.Context, key client.ObjectKey) (bool, error) {
	for _, labels := range []client.MatchingLabels{ofOwnEtcd(key.Name), ofApplication(key.Name)} {
		backups, err := apis.CachedMetadata(ctx, r.Cached, backupKind, client.InNamespace(key.Namespace), labels)
		if err != nil || len(backups) > 0 {
			return err == nil, err
		}
	}
	return false, nil
}

func (r *Reconciler) observe(ctx context.Context, key client.ObjectKey) (_ *application, err error) {
	app := &application{
		ObjectKey: key, now: r.Now().UTC().Truncate(time.Second),
		current: &kamajiv1alpha1.TenantControlPlane{}, release: &fluxv2.HelmRelease{},
	}
	// The order matters. A source is older than its reference, and a control plane than the Backups that list it. The
	// deletion of a release begins before that of its control plane.
	inNamespace := client.InNamespace(key.Namespace)
	if app.allReferences, err = r.listBackups(ctx, inNamespace, ofApplication(key.Name)); err != nil {
		return nil, err
	}
	if app.ofEtcd, err = r.listBackups(ctx, inNamespace, ofOwnEtcd(key.Name)); err != nil {
		return nil, err
	}
	name := client.ObjectKey{Namespace: key.Namespace, Name: cozystack.ReleaseName(key.Name)}
	if err := r.Uncached.Get(ctx, name, app.current); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read TenantControlPlane %s: %w", name, err)
	}
	if err := r.Uncached.Get(ctx, name, app.release); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read HelmRelease %s: %w", name, err)
	}
	return app, nil
}

// listBackups returns Backups from the API server, newest first.
func (r *Reconciler) listBackups(ctx context.Context, options ...client.ListOption) ([]*backupsv1alpha1.Backup, error) {
	list := &backupsv1alpha1.BackupList{}
	if err := r.Uncached.List(ctx, list, options...); err != nil {
		return nil, fmt.Errorf("list Backups: %w", err)
	}
	var backups []*backupsv1alpha1.Backup
	for i := range list.Items {
		backups = append(backups, &list.Items[i])
	}
	slices.SortStableFunc(backups, func(a, b *backupsv1alpha1.Backup) int { return b.Spec.TakenAt.Compare(a.Spec.TakenAt.Time) })
	return backups, nil
}

func (app *application) etcd() client.ObjectKey {
	return client.ObjectKey{Namespace: app.Namespace, Name: cozystack.OwnEtcdName(app.Name)}
}

// entryIn returns the application's control plane in a Backup of its own etcd. The result is empty for any other Backup.
func (app *application) entryIn(backup *backupsv1alpha1.Backup) backupstrategy.ManifestControlPlane {
	if !backupstrategy.KindOf(backup).HoldsSnapshot() || backup.Spec.ApplicationRef.Name != app.etcd().Name {
		return backupstrategy.ManifestControlPlane{}
	}
	entry, _ := backupstrategy.ControlPlanesIn(backup).Named(app.Namespace + "/" + cozystack.ReleaseName(app.Name))
	return entry
}

// listedControlPlanes returns the UIDs that the application's Backups and references have.
func (app *application) listedControlPlanes() map[types.UID]bool {
	uids := map[types.UID]bool{}
	for _, backup := range app.ofEtcd {
		uids[types.UID(app.entryIn(backup).UID)] = true
	}
	for _, backup := range app.allReferences {
		uids[reference.ControlPlaneOf(backup)] = true
	}
	delete(uids, "")
	return uids
}

func (app *application) controlPlane(uid types.UID) *controlPlane {
	cp := &controlPlane{application: app, uid: uid}
	for _, backup := range app.ofEtcd {
		if cp.isListedIn(backup) {
			cp.sources = append(cp.sources, backup)
		}
	}
	for _, backup := range app.allReferences {
		if backupstrategy.KindOf(backup).IsReference() && reference.ControlPlaneOf(backup) == uid {
			cp.references = append(cp.references, backup)
		}
	}
	return cp
}

func (cp *controlPlane) isListedIn(backup *backupsv1alpha1.Backup) bool {
	return cp.entryIn(backup).UID == string(cp.uid)
}

// exists is also true while the control plane is being deleted.
func (cp *controlPlane) exists() bool { return cp.current.UID == cp.uid }

func (cp *controlPlane) lives() bool { return cp.exists() && cp.current.DeletionTimestamp.IsZero() }

// canRestore reports whether a source has a complete state of the control plane.
func (cp *controlPlane) canRestore(source *backupsv1alpha1.Backup) bool {
	return deletionmark.IsUsable(source) && goodstate.Intact(cp.entryIn(source))
}

// isGood reports whether a source can be restored, and is a regular snapshot of the etcd.
func (cp *controlPlane) isGood(source *backupsv1alpha1.Backup) bool {
	return cp.canRestore(source) && backupstrategy.KindOf(source) == backupstrategy.Regular
}

// sourceOf returns the source of a reference, or nil if it is gone.
func (cp *controlPlane) sourceOf(backup *backupsv1alpha1.Backup) *backupsv1alpha1.Backup {
	return first(cp.sources, func(source *backupsv1alpha1.Backup) bool { return source.UID == reference.SourceUID(backup) })
}

// deletion returns what the identity records of the control plane's deletion. Without an identity, nothing is known.
func (cp *controlPlane) deletion() identity.Deletion {
	if cp.identity == nil || cp.identity.Deletion == nil {
		return identity.Deletion{}
	}
	return *cp.identity.Deletion
}

// first returns the first Backup that matches, or nil.
func first(backups []*backupsv1alpha1.Backup, matches func(*backupsv1alpha1.Backup) bool) *backupsv1alpha1.Backup {
	if i := slices.IndexFunc(backups, matches); i >= 0 {
		return backups[i]
	}
	return nil
}
