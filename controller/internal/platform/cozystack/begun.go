package cozystack

import (
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// By is who has begun a job.
type By int

// Nobody, this controller, or another driver; Over: the job has ended, or nobody will begin it any more.
const (
	Nobody By = iota
	Us
	Other
	Over
)

// BackupJobBy tells who has begun a BackupJob: one that has started without our condition is another driver's.
func BackupJobBy(job *backupsv1alpha1.BackupJob) By {
	switch {
	case job.Status.Phase.Terminal(), !job.DeletionTimestamp.IsZero():
		return Over
	case job.Status.StartedAt == nil:
		return Nobody
	case meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) != nil:
		return Us
	}
	return Other
}

// RestoreJobBy tells who has begun a RestoreJob: one that has started without our finalizer is another driver's, and one that has it is ours until the last trace is cleared
// away, whatever its phase says.
func RestoreJobBy(job *backupsv1alpha1.RestoreJob) By {
	switch {
	case controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer):
		return Us
	case job.Status.Phase.Terminal(), !job.DeletionTimestamp.IsZero(), job.Annotations[backupsv1alpha1.AnnotationRunAs] == string(job.UID):
		return Over
	case job.Status.StartedAt == nil:
		return Nobody
	}
	return Other
}
