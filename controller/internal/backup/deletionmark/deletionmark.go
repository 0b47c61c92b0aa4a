// Package deletionmark marks Backups for deletion, and has the checks that retention and deletion share. A Backup is always marked first,
// and the checks are repeated before it is deleted.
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

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=patch

// Marked returns the annotations of a Backup that a Plan's rules replace with a newer one.
func Marked(plan, successor string) map[string]any {
	return map[string]any{
		backupsv1alpha1.AnnotationRemove: "true", backupsv1alpha1.AnnotationRemoveBy: plan, backupsv1alpha1.AnnotationSuccessor: successor,
	}
}

// Unmarked returns the patch values that remove the annotations of Marked.
func Unmarked() map[string]any {
	return map[string]any{
		backupsv1alpha1.AnnotationRemove: nil, backupsv1alpha1.AnnotationRemoveBy: nil, backupsv1alpha1.AnnotationSuccessor: nil,
	}
}

// Patch sets annotations on a Backup, and conflicts if its resource version has changed. A missing Backup is not an error.
func Patch(ctx context.Context, c client.Client, backup types.NamespacedName, version string, annotations map[string]any) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"resourceVersion": version, "annotations": annotations}})
	if err != nil {
		return err
	}
	b := &backupsv1alpha1.Backup{}
	b.Namespace, b.Name = backup.Namespace, backup.Name
	if err := c.Patch(ctx, b, client.RawPatch(types.MergePatchType, patch)); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("mark Backup %q: %w", backup.Name, err)
	}
	return nil
}

// IsUsable reports whether a Backup can be restored, as far as is known.
func IsUsable(b *backupsv1alpha1.Backup) bool {
	failed := meta.IsStatusConditionFalse(b.Status.Conditions, backupsv1alpha1.ConditionVerified) ||
		meta.IsStatusConditionFalse(b.Status.Conditions, backupsv1alpha1.ConditionRestorable) ||
		meta.IsStatusConditionFalse(b.Status.Conditions, backupsv1alpha1.ConditionReady)
	return b.Status.Phase == backupsv1alpha1.BackupReady && !failed && b.DeletionTimestamp.IsZero() && !backupsv1alpha1.ToRemove(b)
}

// CanReplaceOlder reports whether a Backup can replace older Backups of its lineage, so that they may be deleted.
func CanReplaceOlder(b *backupsv1alpha1.Backup) bool {
	return IsUsable(b) && !backupsv1alpha1.IsImported(b) && goodstate.OfBackup(b).Flaw == ""
}

// IsVerified reports whether a Backup's object was read and found intact.
func IsVerified(b *backupsv1alpha1.Backup) bool {
	return meta.IsStatusConditionTrue(b.Status.Conditions, backupsv1alpha1.ConditionVerified) ||
		meta.IsStatusConditionTrue(b.Status.Conditions, backupsv1alpha1.ConditionRestorable)
}

// RestoreUses reports whether a RestoreJob restores a Backup or created it as its safety snapshot.
func RestoreUses(j *backupsv1alpha1.RestoreJob, backup metav1.Object) bool {
	return backup.GetName() == j.Spec.BackupRef.Name || backup.GetName() == j.Name ||
		backup.GetLabels()[backupsv1alpha1.LabelRestoreJobName] == j.Name
}

// RestoreInProgress reports whether a RestoreJob may still read its Backup.
func RestoreInProgress(j *backupsv1alpha1.RestoreJob) bool {
	return !j.Status.Phase.Terminal() || controllerutil.ContainsFinalizer(j, backupsv1alpha1.RestoreFinalizer)
}
