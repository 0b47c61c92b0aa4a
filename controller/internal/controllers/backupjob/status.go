package backupjob

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs/status,verbs=patch

// statusFields returns the fields of a job's status that the state machine writes.
func statusFields(job *backupsv1alpha1.BackupJob) statemachine.Status {
	return statemachine.Status{
		Phase:       (*string)(&job.Status.Phase),
		Phases:      statemachine.JobPhases,
		StartedAt:   &job.Status.StartedAt,
		CompletedAt: &job.Status.CompletedAt,
		Message:     &job.Status.Message,
		Conditions:  &job.Status.Conditions,
	}
}

// onActionError ends a job that would otherwise retry its action beyond the deadline, and keep the etcd's lock.
//
// Normally a job whose snapshot completed in time retries its Backup without a deadline. But a quota or a policy would
// refuse every retry. And a job that is failing does so even if it cannot release its snapshot first.
func onActionError(s Observed, _ *reconcileContext, d Decision, err error) (Decision, bool) {
	if !s.hasReached(s.deadline()) {
		return d, false
	}

	backupForbidden := d.Detail == StageStored && apierrors.IsForbidden(err)
	if backupForbidden {
		s.Job.Blocker = err.Error()
		return withoutAction(deadlineExceeded(s)), true
	}

	cacheWasStale := apierrors.IsConflict(err) || apierrors.IsNotFound(err)
	return withoutAction(d), d.Verb == statemachine.Fail && !cacheWasStale
}

// withoutAction returns a decision that only writes the status. If a failed job's snapshot is still held, the rule
// Release deals with it later. Until then, deleting the job cancels that snapshot.
func withoutAction(d Decision) Decision {
	return d.WithAction(action{})
}

// onObserveError reports a read error in the status of an unfinished job.
func onObserveError(s Observed, err error) (Decision, bool) {
	unfinished := !s.Job.Phase.Terminal()
	return decide.Wait(noTimer, backupsv1alpha1.ReasonRetrying, "%s", err), unfinished
}

// observeDeadline returns when a job fails if its state cannot be read.
func observeDeadline(_ *backupsv1alpha1.BackupJob, s Observed) time.Time {
	if s.started() {
		return s.deadline()
	}
	return s.queueEnd()
}

// abandon fails a job whose state still cannot be read at its deadline. It returns false in all other cases, and the
// reconcile is retried. That includes a job that is being deleted or has ended, because a BackupJob has nothing to
// release.
func abandon(s Observed, _ *reconcileContext, unreadable statemachine.Unreadable) (Decision, bool) {
	mustFail := unreadable.Expired && !unreadable.Ended

	// The read error takes the place of the blocker in the job's final message.
	cause := backupsv1alpha1.ReasonRetrying + ": " + unreadable.Err.Error()
	if !s.started() {
		s.Queue.Ahead = cause
		return queueLimitExceeded(s), mustFail
	}
	s.Job.Blocker = cause
	return withoutAction(deadlineExceeded(s)), mustFail
}

// requeueDeadline returns when a job is reconciled at the latest, even without an event. That is the deadline of a
// started job, and zero for any other.
func (s Observed) requeueDeadline() time.Time {
	if !s.started() {
		return time.Time{}
	}
	return s.deadline()
}

// updateStatus sets the conditions for the decision's stage, and backupRef on success.
func updateStatus(
	job *backupsv1alpha1.BackupJob, s Observed, _ *reconcileContext, d Decision, conditions status.Conditions,
) {
	if d.Verb == statemachine.Succeed && !isSkipped(d) {
		job.Status.BackupRef = &corev1.LocalObjectReference{Name: s.Backup.Name}
	}
	// The condition Resolved identifies the job as ours, so it is saved together with the start time. A pending job has
	// none, because another driver may still start it after a hand-back.
	if job.Status.StartedAt != nil {
		setResolved(d, conditions)
	}
	setSnapshotStored(d, conditions)
}

// isSkipped reports whether a successful decision skips the run without a Backup, because the etcd is scaled to zero.
func isSkipped(d Decision) bool {
	return d.Reason == backupsv1alpha1.ReasonClusterParked
}

func setResolved(d Decision, conditions status.Conditions) {
	if meta.FindStatusCondition(*conditions.List, backupsv1alpha1.ConditionResolved) == nil {
		conditions.Set(backupsv1alpha1.ConditionResolved, metav1.ConditionUnknown, backupsv1alpha1.ReasonProgressing,
			"class and strategy have not been resolved yet")
	}
	if d.Detail == StageNone {
		return
	}
	if d.Detail == StageResolving {
		conditions.Set(backupsv1alpha1.ConditionResolved, metav1.ConditionFalse, d.Reason, "%s", d.Message)
		return
	}
	conditions.Set(backupsv1alpha1.ConditionResolved, metav1.ConditionTrue, backupsv1alpha1.ReasonSucceeded,
		"class, strategy and destination are valid")
}

func setSnapshotStored(d Decision, conditions status.Conditions) {
	if d.Err != nil {
		// The snapshot or the Backup could not be created, so the job has not reached the decision's stage.
		return
	}
	switch d.Detail {
	case StageSnapshot, StageInProgress:
		conditions.Set(backupsv1alpha1.ConditionSnapshotStored, metav1.ConditionFalse, d.Reason, "%s", d.Message)
	case StageStored:
		conditions.Set(backupsv1alpha1.ConditionSnapshotStored, metav1.ConditionTrue,
			backupsv1alpha1.ReasonSnapshotStored, "the snapshot is stored and its artifact is valid")
	}
}

// afterStatusPatch emits the events and metrics for a status that has changed. It also tells the store of locks when
// a job has ended.
func (r *Reconciler) afterStatusPatch(
	before, after *backupsv1alpha1.BackupJob, rc *reconcileContext, d Decision, changed bool,
) {
	if !changed {
		return
	}
	if after.Status.Phase.Terminal() {
		r.Locks.MarkEnded(after.Namespace, after.Spec.ApplicationRef.Name, after.UID)
	}

	switch after.Status.Phase {
	case backupsv1alpha1.BackupJobSucceeded:
		if isSkipped(d) {
			return
		}
		if rc.state.Transfer.State == TransferStored {
			r.lastBackups.SucceededWith(after, rc.transferred.TakenAt.Time, rc.transferred.Artifact.SizeBytes)
		} else {
			r.lastBackups.Succeeded(after, rc.snapshot)
		}
		metrics.BackupJobs.WithLabelValues(after.Namespace, metrics.Succeeded).Inc()
		metrics.BackupSeconds.Observe(after.Status.CompletedAt.Sub(after.Status.StartedAt.Time).Seconds())
		r.emitEvent(after, corev1.EventTypeNormal, d)
	case backupsv1alpha1.BackupJobFailed:
		metrics.BackupJobs.WithLabelValues(after.Namespace, metrics.Failed).Inc()
		r.emitEvent(after, corev1.EventTypeWarning, d)
	default:
		newWait := d.Verb == statemachine.Wait && status.ReadyReason(before.Status.Conditions) != d.Reason
		if newWait && isBlocked(d) {
			r.emitEvent(after, corev1.EventTypeWarning, d)
		}
	}
}

// isBlocked reports whether a wait deserves a Warning. Waiting in a queue is normal, and so is waiting for a snapshot
// that is not slow.
func isBlocked(d Decision) bool {
	switch d.Reason {
	case backupsv1alpha1.ReasonWaitingForWindow,
		backupsv1alpha1.ReasonWaitingForLock,
		backupsv1alpha1.ReasonWaitingForSlot:
		return false
	}
	return d.Detail != StageInProgress && d.Detail != StageTransfer
}

func (r *Reconciler) emitEvent(job *backupsv1alpha1.BackupJob, eventType string, d Decision) {
	r.Events.Eventf(job, nil, eventType, d.Reason, "Backup", "%s", statemachine.EventNote(d.Message))
}
