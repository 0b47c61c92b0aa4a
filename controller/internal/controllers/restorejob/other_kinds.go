package restorejob

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
)

// ofOtherKind tells that a RestoreJob is none of our business, whether or not anybody serves it. Its Backup says of what kind it is; where that is gone, the job may, and one that
// does not is told so, but others' finalizers on it are not ours to take.
func (r *Reconciler) ofOtherKind(ctx context.Context, key types.NamespacedName) (bool, error) {
	job := &backupsv1alpha1.RestoreJob{}
	if r.Client.Get(ctx, key, job) != nil || world.Over(job) || taken(job) {
		return false, nil //nolint:nilerr // the pass meets the same error, and tells it
	}
	if name := job.Spec.BackupRef.Name; backupsv1alpha1.PossibleName(name) {
		backup := &backupsv1alpha1.Backup{}
		err := r.Reader.Get(ctx, types.NamespacedName{Namespace: job.Namespace, Name: name}, backup)
		if err == nil {
			return otherKind(backup.Spec.ApplicationRef), nil
		}
		if !apierrors.IsNotFound(err) {
			return false, fmt.Errorf("read Backup %q, which tells whether the RestoreJob is of an etcd: %w", name, err)
		}
	}
	if target := job.Spec.TargetApplicationRef; target != nil {
		return otherKind(*target), nil
	}
	ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady)
	told := ready != nil && ready.Reason == backupsv1alpha1.ReasonBackupNotFound // by us: then the job is ours to the end
	return !job.DeletionTimestamp.IsZero() && !told, nil
}

// otherKind spares who means an etcd and misnames it: nobody else would tell what to write.
func otherKind(ref corev1.TypedLocalObjectReference) bool {
	return !backupstrategy.IsEtcdApplication(ref) && !backupstrategy.Misnamed(ref)
}

// taken tells that this controller has taken a RestoreJob up.
func taken(job *backupsv1alpha1.RestoreJob) bool {
	return controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer) || job.Annotations[backupsv1alpha1.AnnotationRunAs] == string(job.UID)
}
