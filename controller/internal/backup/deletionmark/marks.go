// Package deletionmark writes and judges the marks of Backups that are to go. They come before any removal, and whoever removes looks at them again.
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
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=patch

// By the rules of a Plan, and for the sake of a newer Backup.
func By(plan, successor string) map[string]any {
	return map[string]any{backupsv1alpha1.AnnotationRemove: "true", backupsv1alpha1.AnnotationRemoveBy: plan, backupsv1alpha1.AnnotationSuccessor: successor}
}

// None takes back what By has written.
func None() map[string]any {
	return map[string]any{backupsv1alpha1.AnnotationRemove: nil, backupsv1alpha1.AnnotationRemoveBy: nil, backupsv1alpha1.AnnotationSuccessor: nil}
}

// Write puts marks on a Backup that is still in the version that was looked at; else it is a conflict. One that is gone needs none.
func Write(ctx context.Context, c client.Client, backup types.NamespacedName, version string, marks map[string]any) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"resourceVersion": version, "annotations": marks}})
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

// Good tells that nothing speaks against a restore of a Backup.
func Good(b *backupsv1alpha1.Backup) bool {
	failed := meta.IsStatusConditionFalse(b.Status.Conditions, "Verified") || meta.IsStatusConditionFalse(b.Status.Conditions, "Restorable") ||
		meta.IsStatusConditionFalse(b.Status.Conditions, backupsv1alpha1.ConditionReady)
	return b.Status.Phase == backupsv1alpha1.BackupReady && !failed && b.DeletionTimestamp.IsZero() && !backupsv1alpha1.ToRemove(b)
}

// Displaces reports whether a Backup can stand in for older Backups of its lineage, so that they may be deleted.
func Displaces(b *backupsv1alpha1.Backup) bool {
	planes, _ := backupstrategy.ControlPlanesOf(b)
	return Good(b) && !backupsv1alpha1.IsImported(b) && len(backupstrategy.HalfRestored(planes)) == 0
}

// Proven tells that a Backup's object was read and found whole.
func Proven(b *backupsv1alpha1.Backup) bool {
	return meta.IsStatusConditionTrue(b.Status.Conditions, "Verified") || meta.IsStatusConditionTrue(b.Status.Conditions, "Restorable")
}

// Of tells that a RestoreJob restores a Backup, or has made it as its safety copy.
func Of(j *backupsv1alpha1.RestoreJob, backup metav1.Object) bool {
	return backup.GetName() == j.Spec.BackupRef.Name || backup.GetName() == j.Name || backup.GetLabels()[backupsv1alpha1.LabelRestoreJobName] == j.Name
}

// AtWork tells that a RestoreJob may still read its Backup.
func AtWork(j *backupsv1alpha1.RestoreJob) bool {
	return !j.Status.Phase.Terminal() || controllerutil.ContainsFinalizer(j, backupsv1alpha1.RestoreFinalizer)
}
