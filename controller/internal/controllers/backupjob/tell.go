package backupjob

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs/status,verbs=patch

// overcome ends a run whose Backup the API server forbids, whatever the table says of a snapshot that was complete in time: a quota or a policy is nothing that the
// run can outwait.
func overcome(s Observed, _ *reconcileContext, d Decision, err error) (Decision, bool) {
	if d.Action.Name != deedKeep || !apierrors.IsForbidden(err) || s.Now.Before(s.deadline()) {
		return d, false
	}
	s.Job.Blocker = err.Error()
	return expire(s), true
}

// unread reports that the state of a run cannot be read.
func unread(s Observed, err error) (Decision, bool) {
	return wait(StageNone, 0, backupsv1alpha1.ReasonRetrying, "%s", err.Error()), !s.Job.Phase.Terminal()
}

// unreadDeadline is when a run whose state cannot be read fails.
func unreadDeadline(_ *backupsv1alpha1.BackupJob, s Observed) time.Time {
	if s.started() {
		return s.deadline()
	}
	return s.queueEnd()
}

// abandon fails a run whose state still cannot be read at its deadline. A deleted job needs no cleanup.
func abandon(s Observed, _ *reconcileContext, u statemachine.Unreadable) (Decision, bool) {
	cause := backupsv1alpha1.ReasonRetrying + ": " + u.Err.Error()
	s.Queue.Ahead, s.Job.Blocker = cause, cause
	if !s.started() {
		return queueLimit(s), u.Expired && !u.Ended
	}
	return expire(s), u.Expired && !u.Ended
}

// lookBy is when a run is looked at whatever the watches say: its deadline.
func (s Observed) lookBy() time.Time {
	if !s.started() {
		return time.Time{}
	}
	return s.deadline()
}

// show writes the conditions that a decision's stage implies, and at the end the Backup.
func show(job *backupsv1alpha1.BackupJob, s Observed, _ *reconcileContext, d Decision, c status.Conditions) {
	if d.Verb == statemachine.Succeed && d.Reason != backupsv1alpha1.ReasonClusterParked {
		job.Status.BackupRef = &corev1.LocalObjectReference{Name: s.Backup.Name}
	}
	if meta.FindStatusCondition(*c.List, backupsv1alpha1.ConditionResolved) == nil { // by which the run is known as one of ours from its first status on
		c.Set(backupsv1alpha1.ConditionResolved, metav1.ConditionUnknown, backupsv1alpha1.ReasonProgressing, "class and strategy have not been looked at yet")
	}
	switch d.Detail {
	case StageNone:
		return
	case StageResolving:
		c.Set(backupsv1alpha1.ConditionResolved, metav1.ConditionFalse, d.Reason, "%s", d.Message)
		return
	}
	c.Set(backupsv1alpha1.ConditionResolved, metav1.ConditionTrue, backupsv1alpha1.ReasonSucceeded, "class, strategy and destination are valid")
	switch {
	case d.Err != nil: // there is no snapshot yet, or no Backup of it
	case d.Detail == StageSnapshot:
		c.Set(backupsv1alpha1.ConditionSnapshotStored, metav1.ConditionFalse, d.Reason, "%s", d.Message)
	case d.Detail == StageStored:
		c.Set(backupsv1alpha1.ConditionSnapshotStored, metav1.ConditionTrue, backupsv1alpha1.ReasonSnapshotStored, "the snapshot is stored and its record is complete")
	}
}

// tell makes the events and counts of what was saved.
func (r *Reconciler) tell(before, after *backupsv1alpha1.BackupJob, _ *reconcileContext, d Decision, news bool) {
	if !news {
		return
	}
	if after.Status.Phase.Terminal() {
		r.Locks.Over(after.Namespace, after.Spec.ApplicationRef.Name, after.UID)
	}
	switch after.Status.Phase {
	case backupsv1alpha1.BackupJobSucceeded:
		if d.Reason == backupsv1alpha1.ReasonClusterParked {
			return // nothing was backed up, and nobody wanted it
		}
		r.ages.Succeeded(client.ObjectKey{Namespace: after.Namespace, Name: after.Spec.ApplicationRef.Name}, after.Status.CompletedAt.Time)
		metrics.BackupJobs.WithLabelValues(after.Namespace, metrics.Succeeded).Inc()
		metrics.BackupSeconds.Observe(after.Status.CompletedAt.Sub(after.Status.StartedAt.Time).Seconds())
		r.event(after, corev1.EventTypeNormal, d)
	case backupsv1alpha1.BackupJobFailed:
		metrics.BackupJobs.WithLabelValues(after.Namespace, metrics.Failed).Inc()
		r.event(after, corev1.EventTypeWarning, d)
	default:
		if d.Verb == statemachine.Wait && blocks(d) && readyReason(before) != d.Reason {
			r.event(after, corev1.EventTypeWarning, d)
		}
	}
}

// blocks tells a wait for something that is missing from the ordinary waits: for the operator, and for one's turn.
func blocks(d Decision) bool {
	return d.Rule != "SnapshotRunning" && d.Reason != backupsv1alpha1.ReasonWaitingForWindow && d.Reason != backupsv1alpha1.ReasonWaitingForLock && d.Reason != backupsv1alpha1.ReasonWaitingForSlot
}

func readyReason(job *backupsv1alpha1.BackupJob) string {
	if c := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady); c != nil {
		return c.Reason
	}
	return ""
}

func (r *Reconciler) event(job *backupsv1alpha1.BackupJob, kind string, d Decision) {
	r.Events.Eventf(job, nil, kind, d.Reason, "Backup", "%s", statemachine.Note(d.Message))
}
