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

// keepDelegate is how long a delegate remains after its end.
const keepDelegate = 24 * time.Hour

func isDeleted(job *backupsv1alpha1.RestoreJob) bool { return !job.DeletionTimestamp.IsZero() }

// awaitsResult reports whether a requester or a delegate has to stay until the result is copied.
func awaitsResult(job *backupsv1alpha1.RestoreJob) bool {
	return controllerutil.ContainsFinalizer(job, backupsv1alpha1.ResultFinalizer)
}

// abandoned reports whether a deleted delegate will never have a result, because no controller runs it.
func abandoned(delegate *backupsv1alpha1.RestoreJob) bool {
	running := controllerutil.ContainsFinalizer(delegate, backupsv1alpha1.RestoreFinalizer)
	return isDeleted(delegate) && !running && !ended(delegate)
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

// finish releases a requester that has ended. It repeats the result in an Event, which outlives a deleted job.
func (r *restoreJobs) finish(ctx context.Context, job *backupsv1alpha1.RestoreJob) error {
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
		note = safety.Message + ". Result: " + note // first, so that it is not cut off
	}
	r.Events.Eventf(job, nil, eventType, status.ReadyReason(job.Status.Conditions), "Restore", "%s", statemachine.EventNote(note))
	return r.removeFinalizer(ctx, job)
}

// collect deletes a delegate with its requester, which aborts it unless it has begun to write. It releases the delegate
// once the application has the result, and deletes it when it is old.
func (r *restoreJobs) collect(ctx context.Context, delegate *backupsv1alpha1.RestoreJob, key client.ObjectKey) (time.Duration, error) {
	job := &backupsv1alpha1.RestoreJob{}
	found, err := r.fetch(ctx, key, job)
	if err != nil {
		return 0, err
	}
	requesterGone := !found || !requestedBy(delegate, job)
	requesterDeleted := requesterGone || isDeleted(job)
	if requesterDeleted && !isDeleted(delegate) {
		return 0, r.delete(ctx, delegate)
	}

	restoreIsOver := ended(delegate) || abandoned(delegate)
	requesterStays := !requesterDeleted || awaitsResult(job)
	requesterFollows := !requesterGone && requesterStays && !ended(job)
	if !restoreIsOver || requesterFollows {
		return 0, nil
	}
	if awaitsResult(delegate) {
		// The requester may have lost its finalizer before it saw the result.
		if requesterDeleted {
			if err := r.leaveSafetyBackup(ctx, delegate, key.Namespace); err != nil {
				return 0, err
			}
		}
		return 0, r.removeFinalizer(ctx, delegate)
	}

	if isDeleted(delegate) || delegate.Status.CompletedAt == nil {
		return 0, nil
	}
	if left := keepDelegate - r.Now().Sub(delegate.Status.CompletedAt.Time); left > 0 {
		return left, nil
	}
	return 0, r.delete(ctx, delegate)
}
