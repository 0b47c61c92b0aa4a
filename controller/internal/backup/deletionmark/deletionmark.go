// Package deletionmark marks Backups for deletion, and has the checks that retention and deletion share.
//
// The mark is a set of annotations. A Backup is always marked first, and the checks are repeated before it is deleted.
package deletionmark

import (
	"context"
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=patch

// Marked returns the annotations that mark a Backup for deletion. plan is the Plan whose rules expire the Backup.
// successor is the newer Backup that replaces the marked Backup.
func Marked(plan, successor string) map[string]any {
	return map[string]any{
		backupsv1alpha1.AnnotationRemove:    "true",
		backupsv1alpha1.AnnotationRemoveBy:  plan,
		backupsv1alpha1.AnnotationSuccessor: successor,
	}
}

// Unmarked returns the patch values that remove the annotations of Marked.
func Unmarked() map[string]any {
	return map[string]any{
		backupsv1alpha1.AnnotationRemove:    nil,
		backupsv1alpha1.AnnotationRemoveBy:  nil,
		backupsv1alpha1.AnnotationSuccessor: nil,
	}
}

// Patch sets annotations on a Backup. It returns a conflict if the Backup no longer has the given resource version.
// A missing Backup is not an error.
func Patch(
	ctx context.Context, c client.Client, backup types.NamespacedName, version string, annotations map[string]any,
) error {
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": version, "annotations": annotations},
	})
	if err != nil {
		return err
	}

	target := &backupsv1alpha1.Backup{Namespace: backup.Namespace, Name: backup.Name}
	err = c.Patch(ctx, target, client.RawPatch(types.MergePatchType, patch))
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("mark Backup %q: %w", backup.Name, err)
	}
	return nil
}

// IsUsable reports whether a Backup can be restored, as far as is known, once its strategy leads to its object.
func IsUsable(backup *backupsv1alpha1.Backup) bool {
	if backup.Status.Phase != backupsv1alpha1.BackupReady {
		return false
	}

	conditions := backup.Status.Conditions
	failedCheck := meta.IsStatusConditionFalse(conditions, backupsv1alpha1.ConditionVerified) ||
		meta.IsStatusConditionFalse(conditions, backupsv1alpha1.ConditionRestorable) ||
		meta.IsStatusConditionFalse(conditions, backupsv1alpha1.ConditionReady)
	aboutToBeDeleted := !backup.DeletionTimestamp.IsZero() || backupsv1alpha1.ToRemove(backup)
	return !failedCheck && !aboutToBeDeleted && !DeletionBegun(backup)
}

// DeletionBegun reports whether a Backup's snapshot may have been deleted. That outlasts the mark, and only a
// verification ends it.
func DeletionBegun(backup metav1.Object) bool {
	return backupsv1alpha1.VerificationOf(backup).DeletionBegun()
}

// IsMisplaced reports whether a Backup's strategy cannot locate it, so that every restore of it is refused.
//
// Such a Backup is not shown as restorable, but it stays usable. Retention must keep it as before, and a restore must
// be refused with the remedy instead of falling back on an older state.
func IsMisplaced(backup *backupsv1alpha1.Backup) bool {
	stored := meta.FindStatusCondition(backup.Status.Conditions, backupsv1alpha1.ConditionStored)
	return stored != nil && IsMisplacedReason(stored.Reason)
}

// IsMisplacedReason reports whether a reason means that a Backup's strategy points elsewhere, or is gone.
func IsMisplacedReason(reason string) bool {
	return reason == backupsv1alpha1.ReasonDestinationMismatch || reason == backupsv1alpha1.ReasonStrategyNotFound
}

// IsUndecryptable reports whether the Secret of a Backup's private store is missing, invalid, or lacks its identity. Like a
// misplaced Backup it stays usable, because an administrator can correct that Secret.
func IsUndecryptable(backup *backupsv1alpha1.Backup) bool {
	stored := meta.FindStatusCondition(backup.Status.Conditions, backupsv1alpha1.ConditionStored)
	return stored != nil && IsUndecryptableReason(backup, stored.Reason)
}

// IsUndecryptableReason reports whether the reason of a failed read means that a Backup is undecryptable.
func IsUndecryptableReason(backup *backupsv1alpha1.Backup, reason string) bool {
	artifact := backup.Status.Artifact
	if reason != backupsv1alpha1.ReasonCredentialsSecretInvalid || artifact == nil {
		return false
	}
	return backupstrategy.S3Object{Key: artifact.URI}.Encrypted()
}

// IsOutOfReach reports whether a Backup cannot be read from its store until an administrator corrects a strategy or a Secret.
func IsOutOfReach(backup *backupsv1alpha1.Backup) bool {
	return IsMisplaced(backup) || IsUndecryptable(backup)
}

// CanReplaceOlder reports whether a Backup can replace older Backups of its lineage, so that they may be deleted.
func CanReplaceOlder(backup *backupsv1alpha1.Backup) bool {
	if !IsUsable(backup) || IsUndecryptable(backup) || backupsv1alpha1.IsImported(backup) {
		return false
	}
	// A Backup has a flaw if it is a safety snapshot, or if all its control planes are half restored.
	return goodstate.OfBackup(backup).Flaw == ""
}

// IsVerified reports whether a Backup's snapshot was read and found intact.
func IsVerified(backup *backupsv1alpha1.Backup) bool {
	return meta.IsStatusConditionTrue(backup.Status.Conditions, backupsv1alpha1.ConditionVerified) ||
		meta.IsStatusConditionTrue(backup.Status.Conditions, backupsv1alpha1.ConditionRestorable)
}

// RestoreUses reports whether a RestoreJob restores a Backup, or has created the Backup as its safety snapshot.
func RestoreUses(job *backupsv1alpha1.RestoreJob, backup metav1.Object) bool {
	isSource := backup.GetName() == job.Spec.BackupRef.Name
	namedAfterJob := backup.GetName() == job.Name
	labeledWithJob := backup.GetLabels()[backupsv1alpha1.LabelRestoreJobName] == job.Name
	isSafetySnapshot := namedAfterJob || labeledWithJob
	return isSource || isSafetySnapshot
}

// RestoreInProgress reports whether a RestoreJob may still read its Backup. The phase alone does not show that, because
// another client can write a final phase while the restore continues.
func RestoreInProgress(job *backupsv1alpha1.RestoreJob) bool {
	return !job.Status.Phase.Terminal() || controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer)
}
