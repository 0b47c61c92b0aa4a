package delegation

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

func isDeleted(job *backupsv1alpha1.RestoreJob) bool { return !job.DeletionTimestamp.IsZero() }

// awaitsResult reports whether a job has the finalizer that keeps it until the result is copied. Two jobs get it. The
// delegate is the etcd's RestoreJob, and produces the result. The requester is the application's RestoreJob, and
// receives it.
func awaitsResult(job *backupsv1alpha1.RestoreJob) bool {
	return controllerutil.ContainsFinalizer(job, backupsv1alpha1.ResultFinalizer)
}

func (rc *restoreContext) addFinalizer(ctx context.Context) error {
	job := rc.job
	before := job.DeepCopy()
	controllerutil.AddFinalizer(job, backupsv1alpha1.ResultFinalizer)
	return rc.Patch(ctx, job, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

func (rc *restoreContext) removeFinalizer(ctx context.Context) error {
	job := rc.job
	before := job.DeepCopy()
	controllerutil.RemoveFinalizer(job, backupsv1alpha1.ResultFinalizer)
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	return client.IgnoreNotFound(rc.Patch(ctx, job, patch))
}

// releaseRequester removes the finalizer of a requester that has ended. It first repeats the result in an Event,
// because a job that was deleted disappears with its finalizer.
func (rc *restoreContext) releaseRequester(ctx context.Context) error {
	job := rc.job
	eventType := corev1.EventTypeWarning
	if job.Status.Phase == backupsv1alpha1.RestoreJobSucceeded {
		eventType = corev1.EventTypeNormal
	}
	note := job.Status.Message
	safety := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionSafetyCopied)
	if safety != nil && safety.Status == metav1.ConditionTrue {
		// The name of the safety Backup comes first, so that it remains if the note is cut off.
		note = safety.Message + ". Result: " + note
	}
	reason := status.ReadyReason(job.Status.Conditions)
	rc.Events.Eventf(job, nil, eventType, reason, "Restore", "%s", statemachine.EventNote(note))

	return rc.removeFinalizer(ctx)
}
