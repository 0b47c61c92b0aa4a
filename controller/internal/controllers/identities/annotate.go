package identities

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
)

// annotateBackups copies the state of a deletion from the identity to the Backups, which tenants can read.
func (r *Reconciler) annotateBackups(ctx context.Context, cp *controlPlane) error {
	var errs []error
	for _, backup := range slices.Concat(cp.references, cp.snapshots()) {
		before := backup.DeepCopy()
		if cp.annotate(backup); maps.Equal(before.Annotations, backup.Annotations) {
			continue
		}
		err := r.Patch(ctx, backup, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
		if client.IgnoreNotFound(err) != nil {
			errs = append(errs, fmt.Errorf("annotate Backup %q: %w", backup.Name, err))
		}
	}
	return errors.Join(errs...)
}

// annotate sets the annotations of a deleted control plane on one of its Backups, in memory.
func (cp *controlPlane) annotate(backup *backupsv1alpha1.Backup) {
	set := func(name, value string, applies bool) {
		if applies {
			metav1.SetMetaDataAnnotation(&backup.ObjectMeta, name, value)
		} else {
			delete(backup.Annotations, name)
		}
	}
	deletion := cp.deletion()
	deletedAt := deletion.BeganAt.Format(time.RFC3339)
	if deletion.BeganAt.IsZero() {
		deletedAt = backupsv1alpha1.DeletedUnseen
	}
	metav1.SetMetaDataAnnotation(&backup.ObjectMeta, backupsv1alpha1.AnnotationDeletedAt, deletedAt)
	set(backupsv1alpha1.AnnotationExpiresAt, deletion.ExpiresAt.Format(time.RFC3339), cp.expires(backup))
	set(backupsv1alpha1.AnnotationReturnedAs, string(deletion.ReturnedAs), deletion.ReturnedAs != "")
	set(backupsv1alpha1.AnnotationReplaced, "true", cp.isReplaced())
}

// snapshots returns the Backups of the etcd that belong to a deleted control plane alone. If the etcd was deleted with
// it, these include the snapshots from before it started and after it ended.
func (cp *controlPlane) snapshots() []*backupsv1alpha1.Backup {
	var own []*backupsv1alpha1.Backup
	lineages := map[string]bool{}
	for _, source := range cp.sources {
		if len(backupstrategy.ControlPlanesIn(source)) == 1 {
			own = append(own, source)
		}
		lineages[backupstrategy.RecordedLineage(source)] = true
	}
	if cp.deletion().BeganAt.IsZero() {
		return own
	}

	// A lineage can continue with another control plane, and its empty snapshots then belong to neither.
	delete(lineages, "")
	var empty []*backupsv1alpha1.Backup
	for _, backup := range cp.ofEtcd {
		listed := backupstrategy.ControlPlanesIn(backup)
		if listed.Recorded() && len(listed) == 0 {
			empty = append(empty, backup)
		} else if listed.Recorded() && !cp.isListedIn(backup) {
			delete(lineages, backupstrategy.RecordedLineage(backup))
		}
	}
	ofOtherLineage := func(backup *backupsv1alpha1.Backup) bool { return !lineages[backupstrategy.RecordedLineage(backup)] }
	return append(own, slices.DeleteFunc(empty, ofOtherLineage)...)
}

// isReplaced reports whether the successor's Backups may displace those of a deleted control plane. The successor must
// have a good Backup with the returned data. Its scheduled Backups from before must be gone, or the rules would count
// them.
func (cp *controlPlane) isReplaced() bool {
	deletion := cp.deletion()
	if deletion.ReturnedAs == "" {
		return false
	}
	if cp.replaced == nil {
		successor := cp.controlPlane(deletion.ReturnedAs)
		var withData, withoutData bool
		for _, source := range successor.sources {
			if !successor.isGood(source) {
				continue
			}
			if source.Spec.TakenAt.After(deletion.ReturnedAt) {
				withData = true
			} else if retentionpolicy.IsRun(source) {
				withoutData = true
			}
		}
		cp.replaced = new(withData && !withoutData)
	}
	return *cp.replaced
}
