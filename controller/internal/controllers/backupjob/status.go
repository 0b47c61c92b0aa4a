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

// onActionError fails a job past its deadline if the API server forbids its Backup, even if the snapshot completed in time. Retrying does
// not get past a quota or a policy.
func onActionError(s Observed, _ *reconcileContext, d Decision, err error) (Decision, bool) {
	if d.Detail != StageStored || !apierrors.IsForbidden(err) || s.Now.Before(s.deadline()) {
		return d, false
	}
	s.Job.Blocker = err.Error()
	return deadlineExceeded(s), true
}

// onObserveError reports a read error in the status of an unfinished job.
func onObserveError(s Observed, err error) (Decision, bool) {
	return decide.Wait(0, backupsv1alpha1.ReasonRetrying, "%s", err), !s.Job.Phase.Terminal()
}

// observeDeadline returns when a job fails if its state cannot be read.
func observeDeadline(_ *backupsv1alpha1.BackupJob, s Observed) time.Time {
	if s.started() {
		return s.deadline()
	}
	return s.queueEnd()
}

// abandon fails a job whose state still cannot be read at its deadline. A deleted job needs no cleanup.
func abandon(s Observed, _ *reconcileContext, u statemachine.Unreadable) (Decision, bool) {
	cause := backupsv1alpha1.ReasonRetrying + ": " + u.Err.Error()
	s.Queue.Ahead, s.Job.Blocker = cause, cause
	if !s.started() {
		return queueLimitExceeded(s), u.Expired && !u.Ended
	}
	return deadlineExceeded(s), u.Expired && !u.Ended
}

// requeueDeadline returns the deadline of a started job, when it is reconciled even without an event.
func (s Observed) requeueDeadline() time.Time {
	if !s.started() {
		return time.Time{}
	}
	return s.deadline()
}

// updateStatus sets the conditions for the decision's stage, and backupRef on success.
func updateStatus(job *backupsv1alpha1.BackupJob, s Observed, _ *reconcileContext, d Decision, c status.Conditions) {
	if d.Verb == statemachine.Succeed && d.Reason != backupsv1alpha1.ReasonClusterParked {
		job.Status.BackupRef = &corev1.LocalObjectReference{Name: s.Backup.Name}
	}
	if meta.FindStatusCondition(*c.List, backupsv1alpha1.ConditionResolved) == nil { // identifies the job as ours from its first status
		c.Set(backupsv1alpha1.ConditionResolved, metav1.ConditionUnknown, backupsv1alpha1.ReasonProgressing,
			"class and strategy have not been resolved yet")
	}
	switch d.Detail {
	case StageNone:
		return
	case StageResolving:
		c.Set(backupsv1alpha1.ConditionResolved, metav1.ConditionFalse, d.Reason, "%s", d.Message)
		return
	}
	c.Set(backupsv1alpha1.ConditionResolved, metav1.ConditionTrue, backupsv1alpha1.ReasonSucceeded,
		"class, strategy and destination are valid")
	switch {
	case d.Err != nil: // the snapshot or the Backup could not be created
	case d.Detail == StageSnapshot, d.Detail == StageInProgress:
		c.Set(backupsv1alpha1.ConditionSnapshotStored, metav1.ConditionFalse, d.Reason, "%s", d.Message)
	case d.Detail == StageStored:
		c.Set(backupsv1alpha1.ConditionSnapshotStored, metav1.ConditionTrue, backupsv1alpha1.ReasonSnapshotStored,
			"the snapshot is stored and its artifact is valid")
	}
}

// report emits the events and metrics for a saved status.
func (r *Reconciler) report(before, after *backupsv1alpha1.BackupJob, p *reconcileContext, d Decision, changed bool) {
	if !changed {
		return
	}
	if after.Status.Phase.Terminal() {
		r.Locks.MarkEnded(after.Namespace, after.Spec.ApplicationRef.Name, after.UID)
	}
	switch after.Status.Phase {
	case backupsv1alpha1.BackupJobSucceeded:
		if d.Reason == backupsv1alpha1.ReasonClusterParked {
			return // the run was skipped
		}
		r.lastBackups.Succeeded(after, p.snapshot)
		metrics.BackupJobs.WithLabelValues(after.Namespace, metrics.Succeeded).Inc()
		metrics.BackupSeconds.Observe(after.Status.CompletedAt.Sub(after.Status.StartedAt.Time).Seconds())
		r.event(after, corev1.EventTypeNormal, d)
	case backupsv1alpha1.BackupJobFailed:
		metrics.BackupJobs.WithLabelValues(after.Namespace, metrics.Failed).Inc()
		r.event(after, corev1.EventTypeWarning, d)
	default:
		if d.Verb == statemachine.Wait && isBlocked(d) && status.ReadyReason(before.Status.Conditions) != d.Reason {
			r.event(after, corev1.EventTypeWarning, d)
		}
	}
}

// isBlocked reports whether a wait deserves a Warning. Waiting in a queue, or for a snapshot that is not slow, does not.
func isBlocked(d Decision) bool {
	return d.Detail != StageInProgress && d.Reason != backupsv1alpha1.ReasonWaitingForWindow &&
		d.Reason != backupsv1alpha1.ReasonWaitingForLock && d.Reason != backupsv1alpha1.ReasonWaitingForSlot
}

func (r *Reconciler) event(job *backupsv1alpha1.BackupJob, kind string, d Decision) {
	r.Events.Eventf(job, nil, kind, d.Reason, "Backup", "%s", statemachine.EventNote(d.Message))
}
