package cozystack

import (
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// JobOwner identifies the driver that started a job.
type By int

// Owners of a job. Finished means that the job has ended or will never start.
const (
	Nobody By = iota
	Us
	Other
	Finished
)

// BackupJobOwner returns the owner of a BackupJob. One that started without our condition belongs to another driver.
func BackupJobBy(job *backupsv1alpha1.BackupJob) By {
	switch {
	case job.Status.Phase.Terminal(), !job.DeletionTimestamp.IsZero():
		return Finished
	case job.Status.StartedAt == nil:
		return Nobody
	case meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) != nil:
		return Us
	}
	return Other
}

// RestoreJobOwner returns the owner of a RestoreJob. One that started without our finalizer belongs to another driver. One with the
// finalizer is ours until cleanup is complete, whatever its phase.
func RestoreJobBy(job *backupsv1alpha1.RestoreJob) By {
	switch {
	case controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer):
		return Us
	case job.Status.Phase.Terminal(), !job.DeletionTimestamp.IsZero(), job.Annotations[backupsv1alpha1.AnnotationRunAs] == string(job.UID):
		return Finished
	case job.Status.StartedAt == nil:
		return Nobody
	}
	return Other
}
