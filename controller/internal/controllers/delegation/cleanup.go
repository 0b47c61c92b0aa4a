package delegation

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// keepDelegate is how long a delegate remains after it has ended.
const keepDelegate = 24 * time.Hour

func isDeleted(job *backupsv1alpha1.RestoreJob) bool { return !job.DeletionTimestamp.IsZero() }

// awaitsResult reports whether a requester or a delegate has to stay until the result is copied.
func awaitsResult(job *backupsv1alpha1.RestoreJob) bool {
	return controllerutil.ContainsFinalizer(job, backupsv1alpha1.ResultFinalizer)
}

// isAbandoned reports whether a deleted delegate will never have a result, because no controller runs it.
func isAbandoned(delegate *backupsv1alpha1.RestoreJob) bool {
	running := controllerutil.ContainsFinalizer(delegate, backupsv1alpha1.RestoreFinalizer)
	return isDeleted(delegate) && !running && !hasEnded(delegate)
}

func (r *restoreJobs) addFinalizer(ctx context.Context, job *backupsv1alpha1.RestoreJob) error {
	before := job.DeepCopy()
	if !controllerutil.AddFinalizer(job, backupsv1alpha1.ResultFinalizer) {
		return nil
	}
	return r.Patch(ctx, job, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

func (r *restoreJobs) removeFinalizer(ctx context.Context, job *backupsv1alpha1.RestoreJob) error {
	before := job.DeepCopy()
	controllerutil.RemoveFinalizer(job, backupsv1alpha1.ResultFinalizer)
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	return client.IgnoreNotFound(r.Patch(ctx, job, patch))
}

// releaseRequester removes the finalizer of a requester that has ended. It first repeats the result in an Event,
// because a job that was deleted disappears with its finalizer.
func (r *restoreJobs) releaseRequester(ctx context.Context, job *backupsv1alpha1.RestoreJob) error {
	if !awaitsResult(job) {
		return nil
	}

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
	r.Events.Eventf(job, nil, eventType, reason, "Restore", "%s", statemachine.EventNote(note))

	return r.removeFinalizer(ctx, job)
}

// cleanUpDelegate takes the next step towards the removal of a delegate, and returns when to look at it again:
//
//   - If the requester was deleted, it deletes the delegate. That aborts the restore, unless it has begun to write.
//   - Once the application has the result, it removes the delegate's finalizer.
//   - It deletes a delegate that ended more than keepDelegate ago.
func (r *restoreJobs) cleanUpDelegate(
	ctx context.Context, delegate *backupsv1alpha1.RestoreJob, requesterKey client.ObjectKey,
) (time.Duration, error) {
	requester := &backupsv1alpha1.RestoreJob{}
	found, err := r.getConfirmingMiss(ctx, requesterKey, requester)
	if err != nil {
		return 0, err
	}
	requesterGone := !found || !requestedBy(delegate, requester)
	requesterDeleted := requesterGone || isDeleted(requester)
	if requesterDeleted && !isDeleted(delegate) {
		return 0, r.deleteByUID(ctx, delegate)
	}

	restoreIsOver := hasEnded(delegate) || isAbandoned(delegate)
	if !restoreIsOver {
		return 0, nil
	}
	if !requesterGone && willCopyResult(requester) {
		return 0, nil
	}
	if awaitsResult(delegate) {
		// A deleted requester may have lost its finalizer before it saw the result.
		if requesterDeleted {
			if err := r.leaveSafetyBackup(ctx, delegate, requesterKey.Namespace); err != nil {
				return 0, err
			}
		}
		return 0, r.removeFinalizer(ctx, delegate)
	}

	if isDeleted(delegate) || delegate.Status.CompletedAt == nil {
		return 0, nil
	}
	age := r.Now().Sub(delegate.Status.CompletedAt.Time)
	if left := keepDelegate - age; left > 0 {
		return left, nil
	}
	return 0, r.deleteByUID(ctx, delegate)
}

// willCopyResult reports whether a requester has yet to copy its delegate's result. A deleted requester does so only
// while it has its finalizer.
func willCopyResult(requester *backupsv1alpha1.RestoreJob) bool {
	if hasEnded(requester) {
		return false
	}
	return !isDeleted(requester) || awaitsResult(requester)
}
