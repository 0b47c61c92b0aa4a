package cozystack

import (
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// JobOwner identifies the driver that started a job.
type JobOwner int

// Owners of a job. Finished means that the job has ended or will never start.
const (
	Unclaimed JobOwner = iota
	ThisController
	OtherDriver
	Finished
)

// BackupJobOwner returns the owner of a BackupJob. A job that started without our condition Resolved belongs to another
// driver.
func BackupJobOwner(job *backupsv1alpha1.BackupJob) JobOwner {
	switch {
	case job.Status.Phase.Terminal(), !job.DeletionTimestamp.IsZero():
		return Finished
	case job.Status.StartedAt == nil:
		return Unclaimed
	case meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) != nil:
		return ThisController
	}
	return OtherDriver
}

// RestoreJobOwner returns the owner of a RestoreJob. A job that started without our finalizer belongs to another
// driver. A job with the finalizer is ours until cleanup is complete, whatever its phase.
func RestoreJobOwner(job *backupsv1alpha1.RestoreJob) JobOwner {
	switch {
	case controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer):
		return ThisController
	case job.Status.Phase.Terminal(), !job.DeletionTimestamp.IsZero():
		return Finished
	case job.Annotations[backupsv1alpha1.AnnotationRunAs] == string(job.UID):
		// This controller sets the annotation when it runs a job. The finalizer is gone, so that run is over.
		return Finished
	case job.Status.StartedAt == nil:
		return Unclaimed
	}
	return OtherDriver
}
