package backupdeletion

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups;backupjobs,verbs=get;list;watch;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=get;list;watch
// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list;watch

// reconcileContext is what the actions of one reconcile work on.
type reconcileContext struct {
	*Reconciler
	backup *backupsv1alpha1.Backup
	// cluster is the EtcdCluster of the Backup's application, or nil if there is none.
	cluster *unstructured.Unstructured
	// successor is the newer Backup that retention's mark names, or nil.
	successor *backupsv1alpha1.Backup
	// source is the Backup's object in S3, and successorSource is that of the successor.
	source, successorSource location.Source
	// versionsLeft is set if the object was deleted, but the store has kept some of its versions.
	versionsLeft *store.HiddenError
}

// observe collects the facts that the rules decide from. It reads from the API server and not from a cache, because it
// is the last check before a deletion.
func (r *Reconciler) observe(ctx context.Context, backup *backupsv1alpha1.Backup) (Observed, *reconcileContext, error) {
	rc := &reconcileContext{Reconciler: r, backup: backup}
	s := Observed{Marked: awaitsDeletion(backup) && backupstrategy.KindOf(backup).HoldsSnapshot()}
	if !s.Marked {
		return s, rc, nil
	}

	namespace := &corev1.Namespace{}
	if err := r.Uncached.Get(ctx, types.NamespacedName{Name: backup.Namespace}, namespace); err != nil {
		return s, rc, fmt.Errorf("read Namespace %q: %w", backup.Namespace, err)
	}
	if !namespace.DeletionTimestamp.IsZero() {
		s.Marked = false // Deleting a namespace keeps the objects in S3.
	}

	var err error
	rc.successor, err = rc.readSuccessor(ctx)
	if err != nil {
		return s, rc, err
	}
	err = rc.locate(ctx)
	if fault.ClassOf(err) == fault.Terminal {
		s.LocationError = err.Error()
		s.Reason = fault.ReasonOf(err, backupsv1alpha1.ReasonDestinationMismatch)
	} else if err != nil {
		return s, rc, err
	}

	rc.cluster, err = lineage.RunningCluster(ctx, r.Uncached, backup.Namespace, backup.Spec.ApplicationRef.Name)
	if err != nil {
		return s, rc, err
	}
	s.NeededBy, err = rc.neededBy(ctx)
	if err != nil {
		return s, rc, err
	}
	s.CancelCause, err = rc.whyMarkIsInvalid(ctx)
	if err != nil {
		return s, rc, err
	}

	if s.LocationError != "" { // Without a location, there is nothing to compare other Backups with.
		return s, rc, nil
	}
	s.SharedWith, err = rc.otherBackupOfObject(ctx)
	return s, rc, err
}

// readSuccessor returns the newer Backup that replaces the marked Backup. It returns nil for a user's mark, and if that
// Backup does not exist.
func (rc *reconcileContext) readSuccessor(ctx context.Context) (*backupsv1alpha1.Backup, error) {
	name := rc.backup.Annotations[backupsv1alpha1.AnnotationSuccessor]
	if !rc.markedByRetention() || !backupsv1alpha1.PossibleName(name) {
		return nil, nil
	}
	successor := &backupsv1alpha1.Backup{}
	err := rc.Uncached.Get(ctx, types.NamespacedName{Namespace: rc.backup.Namespace, Name: name}, successor)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read Backup %q: %w", name, err)
	}
	return successor, nil
}

func (rc *reconcileContext) markedByRetention() bool {
	return rc.backup.Annotations[backupsv1alpha1.AnnotationRemoveBy] != ""
}

// locate finds the Backup's object, and checks that a restore would find the successor's. It does not rely on the
// successor's conditions, because the edit of a strategy that unblocks a deletion may also have misplaced the successor.
func (rc *reconcileContext) locate(ctx context.Context) error {
	var err error
	rc.source, err = rc.Sources.Removable(ctx, rc.backup)
	if err != nil || rc.successor == nil {
		return err
	}
	if rc.successorSource, err = rc.Sources.Source(ctx, rc.successor); err != nil {
		return fmt.Errorf("the newer Backup %q cannot be restored. To restore this one, first run "+
			"\"kubectl -n %s annotate --overwrite backups.backups.cozystack.io/%s %s=false\". Cause: %w",
			rc.successor.Name, rc.backup.Namespace, rc.backup.Name, backupsv1alpha1.AnnotationRemove, err)
	}
	return nil
}

// neededBy names what may still read the Backup's object: a restore, a cluster that bootstraps from the object, or the
// change log. It returns "" if nothing does.
func (rc *reconcileContext) neededBy(ctx context.Context) (string, error) {
	var jobs backupsv1alpha1.RestoreJobList
	if err := rc.Uncached.List(ctx, &jobs, client.InNamespace(rc.backup.Namespace)); err != nil {
		return "", fmt.Errorf("list RestoreJobs: %w", err)
	}
	for i := range jobs.Items {
		job := &jobs.Items[i]
		if deletionmark.RestoreInProgress(job) && deletionmark.RestoreUses(job, rc.backup) {
			return fmt.Sprintf("RestoreJob %q", job.Name), nil
		}
	}

	if rc.clusterBootstrapsFromObject() {
		return fmt.Sprintf("EtcdCluster %q", rc.cluster.GetName()), nil
	}
	return rc.neededByLog(ctx)
}

// clusterBootstrapsFromObject reports whether the EtcdCluster has yet to start from the Backup's object.
func (rc *reconcileContext) clusterBootstrapsFromObject() bool {
	if rc.cluster == nil || rc.source.Key == "" {
		return false
	}
	return clusterspec.PendingBootstrapKey(rc.cluster) == rc.source.Key
}

// whyMarkIsInvalid returns why retention's mark is no longer valid, or "" if the Backup may be deleted. The
// successor may have been deleted or found broken since the mark was set, or the marked Backup may be exempt from
// retention. A user's mark is always valid.
func (rc *reconcileContext) whyMarkIsInvalid(ctx context.Context) (string, error) {
	if !rc.markedByRetention() {
		return "", nil
	}
	if rc.backup.Annotations[backupsv1alpha1.AnnotationRemoveBy] == backupsv1alpha1.RemovedByExpiry {
		return whyNotExpired(rc.backup), nil
	}

	name := rc.backup.Annotations[backupsv1alpha1.AnnotationSuccessor]
	if !backupsv1alpha1.PossibleName(name) {
		return "its mark names no newer Backup", nil
	}
	if rc.successor == nil {
		return fmt.Sprintf("the newer Backup %q no longer exists", name), nil
	}
	if !canReplace(rc.successor, rc.backup) {
		return fmt.Sprintf("the newer Backup %q is not a usable replacement", name), nil
	}
	return rc.whyExempt(ctx, rc.successor)
}

// whyNotExpired returns why a Backup does not expire with its deleted application, or "". No newer Backup replaces it.
func whyNotExpired(backup *backupsv1alpha1.Backup) string {
	deleted, _ := backupsv1alpha1.DeletedOf(backup)
	if deleted.ExpiresAt.IsZero() || backupsv1alpha1.IsImported(backup) || retentionpolicy.IsPinned(backup) {
		return "it does not expire with a deleted application"
	}
	return ""
}

// canReplace reports whether the successor is another Backup of the same application, and is good enough to replace
// older Backups.
func canReplace(successor, marked *backupsv1alpha1.Backup) bool {
	if successor.Name == marked.Name {
		return false
	}
	sameApplication := successor.Spec.ApplicationRef.Name == marked.Spec.ApplicationRef.Name
	return sameApplication && deletionmark.CanReplaceOlder(successor)
}

// whyExempt returns why the Backup is exempt from retention, or "". Retention does not mark an exempt Backup, but the
// mark may be outdated, or come from a release that did not know lineages.
func (rc *reconcileContext) whyExempt(ctx context.Context, successor *backupsv1alpha1.Backup) (string, error) {
	if backupsv1alpha1.IsImported(rc.backup) {
		return "it was imported and has not been adopted", nil
	}
	if retentionpolicy.NeededByLog(rc.backup) {
		return "changeLog.retention needs it as a base", nil
	}

	// A successor from another lineage has other data, so a user must have released the marked Backup's lineage.
	ownLineage := lineage.OfBackup(rc.backup, rc.cluster)
	if ownLineage == lineage.OfBackup(successor, rc.cluster) {
		return "", nil
	}

	var plans backupsv1alpha1.PlanList
	if err := rc.Uncached.List(ctx, &plans, client.InNamespace(rc.backup.Namespace)); err != nil {
		return "", fmt.Errorf("list Plans: %w", err)
	}
	if retentionpolicy.IsReleased(rc.backup, ownLineage, plans.Items) {
		return "", nil
	}
	return fmt.Sprintf("the newer Backup %q belongs to another lineage, and lineage %s has not been released",
		successor.Name, ownLineage), nil
}

// otherBackupOfObject returns the name of an unmarked Backup that refers to the same object, or "". A user may have
// created such a Backup manually.
func (rc *reconcileContext) otherBackupOfObject(ctx context.Context) (string, error) {
	kind := backupsv1alpha1.GroupVersion.WithKind("Backup")
	backups, err := apis.CachedMetadata(ctx, rc.Cached, kind, client.InNamespace(rc.backup.Namespace))
	if err != nil {
		return "", err
	}

	for i := range backups {
		metadata := &backups[i]
		if metadata.Name == rc.backup.Name || backupsv1alpha1.ToRemove(metadata) {
			continue
		}
		// Two Backups that are named after their BackupJobs never share an object, because each key contains the UID
		// of the job. So the other Backup does not have to be read.
		if isNamedAfterJob(metadata) && isNamedAfterJob(rc.backup) {
			continue
		}

		other := &backupsv1alpha1.Backup{}
		err := rc.Uncached.Get(ctx, client.ObjectKeyFromObject(metadata), other)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return "", fmt.Errorf("read Backup %q: %w", metadata.Name, err)
		}
		if refersTo(other, rc.source) {
			return other.Name, nil
		}
	}
	return "", nil
}

func isNamedAfterJob(backup metav1.Object) bool {
	return backup.GetLabels()[backupsv1alpha1.LabelBackupJobName] == backup.GetName()
}

// refersTo reports whether a Backup records the bucket and the key of an object.
func refersTo(backup *backupsv1alpha1.Backup, object location.Source) bool {
	recorded, err := backupstrategy.ClaimedObject(backup)
	if err != nil {
		return false
	}
	return recorded.Bucket == object.Bucket && recorded.Key == object.Key
}
