package delegation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/reference"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get;list;watch;create;patch;delete

// A reference is an application's Backup. It has no snapshot of its own. It points at its source, which is a Backup of
// the etcd.

var backupKind = backupsv1alpha1.GroupVersion.WithKind("Backup")

// bySourceNamespace is the name of the cache index that finds the references to the Backups of a namespace.
const bySourceNamespace = "sourceNamespace"

// sourceNamespace returns a Backup's values for the index bySourceNamespace. A Backup of an etcd has none.
func sourceNamespace(backup client.Object) []string {
	return strings.Fields(backup.GetLabels()[backupsv1alpha1.LabelSourceNamespace])
}

// hasSourceNamespace reports whether a Backup is labelled as a reference.
func hasSourceNamespace(backup client.Object) bool {
	return len(sourceNamespace(backup)) > 0
}

// etcdNamespaceOf maps a source or a reference to the request for reconcileReferences, which names only the namespace
// of the etcd.
func etcdNamespaceOf(_ context.Context, backup client.Object) []reconcile.Request {
	namespace := cmp.Or(backup.GetLabels()[backupsv1alpha1.LabelSourceNamespace], backup.GetNamespace())
	return []reconcile.Request{{Namespace: namespace}}
}

// newReference returns an application's Backup for a source.
func newReference(app application, source *backupsv1alpha1.Backup) *backupsv1alpha1.Backup {
	return referenceTo(app, reference.SourceOf(source))
}

// referenceTo is like newReference, but takes a summary of the source.
func referenceTo(app application, source reference.Source) *backupsv1alpha1.Backup {
	return reference.New(app.ObjectKey, app.etcd, app.controlPlane.UID, source)
}

// These have shorter names here, where many variables are called reference.
var (
	sourceUID       = reference.SourceUID
	controlPlaneOf  = reference.ControlPlaneOf
	setVerification = reference.SetVerification
	setSafetyFor    = reference.SetSafetyFor
)

// removeOwners lets references from before they outlived their application do so too.
func (c *Controllers) removeOwners(ctx context.Context, app application, references []cachedReference) error {
	if !cozystack.IsOwnEtcd(app.ObjectKey, app.etcd) {
		return nil
	}
	for i := range references {
		if len(references[i].OwnerReferences) == 0 || references[i].Labels[backupsv1alpha1.LabelKubernetes] != "" {
			continue
		}
		backup, err := c.readReference(ctx, &references[i])
		if err != nil {
			return err
		}
		if backup == nil {
			continue
		}
		before := backup.DeepCopy()
		reference.Assign(backup, app.ObjectKey, app.etcd, app.controlPlane.UID)
		if err := c.Patch(ctx, backup, client.MergeFrom(before)); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("remove the owner of Backup %s: %w", client.ObjectKeyFromObject(backup), err)
		}
	}
	return nil
}

// findSourceOf returns the source that a reference refers to, or nil if it is not among the given sources.
func findSourceOf(reference client.Object, sources []backupsv1alpha1.Backup) *backupsv1alpha1.Backup {
	uid := sourceUID(reference)
	return findBackup(sources, func(source *backupsv1alpha1.Backup) bool { return source.UID == uid })
}

// reconcileReferences updates the references whose sources are in the request's namespace. It copies each source's
// verification level to its references. It deletes a reference if the source is gone, or if the reference is marked for
// deletion. It reads only caches, unless a reference has to change.
func (c *Controllers) reconcileReferences(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	toNamespace := client.MatchingFields{bySourceNamespace: req.Namespace}
	references, err := apis.CachedMetadata(ctx, c.Cached, backupKind, toNamespace)
	if err != nil {
		return reconcile.Result{}, err
	}
	// The sources must be listed after the references. One watch delivers both in order, and a source is older than
	// its reference. So a source that is missing from this later list has been deleted.
	sources, err := apis.CachedMetadata(ctx, c.Cached, backupKind, client.InNamespace(req.Namespace))
	if err != nil {
		return reconcile.Result{}, err
	}
	levels := map[types.UID]string{}
	isSafety := map[types.UID]bool{}
	for i := range sources {
		levels[sources[i].UID] = backupsv1alpha1.VerificationOf(&sources[i]).Level
		isSafety[sources[i].UID] = sources[i].Labels[backupsv1alpha1.LabelRestoreJobName] != ""
	}

	var errs []error
	for i := range references {
		reference := &references[i]
		level, sourceExists := levels[sourceUID(reference)]
		// A stored reference may not say that it is to a safety snapshot.
		lacksSafety := isSafety[sourceUID(reference)] && reference.Annotations[backupsv1alpha1.AnnotationSafetyFor] == ""
		// A reference that is marked for deletion is deleted alone. The mark is never passed on to the source.
		// Package identities marks those of a deleted application, once it no longer needs them to find its identity.
		_, ofDeleted := backupsv1alpha1.DeletedOf(reference)
		isOrphan := !sourceExists && !ofDeleted
		levelChanged := sourceExists && level != reference.Labels[backupsv1alpha1.LabelSourceVerification]
		if isOrphan || backupsv1alpha1.ToRemove(reference) {
			errs = append(errs, c.deleteReference(ctx, reference))
		} else if levelChanged || lacksSafety {
			errs = append(errs, c.updateReference(ctx, reference, level, lacksSafety))
		}
	}
	return reconcile.Result{}, errors.Join(errs...)
}

// updateReference stores in a reference the verification level of its source, and that the source is a safety snapshot.
func (c *Controllers) updateReference(ctx context.Context, cached client.Object, level string, toSafety bool) error {
	reference, err := c.readReference(ctx, cached)
	if err != nil {
		return err
	}
	if reference == nil {
		return nil
	}

	before := reference.DeepCopy()
	setVerification(reference, level)
	if toSafety {
		setSafetyFor(reference, backupsv1alpha1.UnknownRestoreJob)
	}
	_, err = status.Patch(ctx, status.WithoutSubresource(c), before, reference)
	return err
}

// deleteReference deletes a reference. If a BackupJob has created the reference, it deletes that job first.
func (c *Controllers) deleteReference(ctx context.Context, cached client.Object) error {
	reference, err := c.readReference(ctx, cached)
	if err != nil {
		return err
	}
	if reference == nil {
		return nil
	}

	if jobUID := types.UID(reference.Annotations[backupsv1alpha1.AnnotationRequesterUID]); jobUID != "" {
		job := &backupsv1alpha1.BackupJob{
			Namespace: reference.Namespace, Name: reference.Name, UID: jobUID,
		}
		if err := c.deleteByUID(ctx, job); err != nil {
			return err
		}
	}
	return c.deleteByUID(ctx, reference)
}

// readReference reads the full Backup from the API server. It returns nil if that Backup is gone, was recreated, or is
// being deleted. It also returns nil if the Backup is labelled as a reference but is not one.
func (c *Controllers) readReference(ctx context.Context, cached client.Object) (*backupsv1alpha1.Backup, error) {
	backup := &backupsv1alpha1.Backup{}
	if err := c.Uncached.Get(ctx, client.ObjectKeyFromObject(cached), backup); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	recreated := backup.UID != cached.GetUID()
	beingDeleted := !backup.DeletionTimestamp.IsZero()
	if recreated || beingDeleted || !backupstrategy.KindOf(backup).IsReference() {
		return nil, nil
	}
	return backup, nil
}
