package assessment

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// runGracePeriod is how long after its scheduled time a run must have left a Backup. With this value, a daily Plan
// becomes overdue at the time when the alert EtcdBackupTooOld fires.
const runGracePeriod = 2 * time.Hour

// dueRuns describes when the runs of a Plan were due. The Plan's schedule alone cannot say that: it does not apply to
// the time before its last edit, or to the time in which the etcd was scaled to zero.
type dueRuns struct {
	// scheduleSince is the time from which the current schedule applies.
	scheduleSince time.Time
	// earlierRun is the last run that was due before the current schedule applied, or zero.
	earlierRun time.Time
	// announcedRun is the next run of the previous schedule. It is set only until the controller has seen the edit.
	announcedRun time.Time
}

func dueRunsOf(plan *backupsv1alpha1.Plan) dueRuns {
	conditions := plan.Status.Conditions
	scheduleApplied := status.Find(conditions, backupsv1alpha1.ConditionScheduleApplied)
	runs := dueRuns{
		scheduleSince: laterTime(plan.CreationTimestamp.Time, scheduleApplied.LastTransitionTime.Time),
		earlierRun:    status.Find(conditions, backupsv1alpha1.ConditionEarlierRun).LastTransitionTime.Time,
	}

	nextRun := status.Find(conditions, backupsv1alpha1.ConditionNextRun)
	editNotSeenYet := nextRun.ObservedGeneration != plan.Generation
	if nextRun.Status == metav1.ConditionTrue && editNotSeenYet {
		runs.announcedRun = nextRun.LastTransitionTime.Time
		runs.earlierRun = laterTime(runs.earlierRun, cron.LastDueRun(conditions))
	}
	return runs
}

func laterTime(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// activePlans returns the Plans that are expected to start runs.
func (e *Etcd) activePlans() []Plan {
	if !e.needsScheduledBackups() {
		return nil
	}
	var active []Plan
	for _, plan := range e.Plans {
		if plan.problem == "" {
			active = append(active, plan)
		}
	}
	return active
}

// concludeNextRun sets NextRun to the earliest coming run of any Plan.
func (e *Etcd) concludeNextRun() {
	for _, plan := range e.activePlans() {
		next := plan.schedule.After(e.now)
		// next is normally in the future. The call is needed for its side effect: passed makes the assessment expire at
		// that run, so that NextRun is computed again.
		if e.passed(next) {
			continue
		}
		if e.NextRun == nil || next.Before(e.NextRun.Time.Time) {
			e.NextRun = &protectionv1alpha1.Run{Plan: plan.Name, Time: metav1.NewTime(next)}
		}
	}
}

// isOverdue reports whether any Plan has missed a run since the newest Backup. It is false if there is no Backup.
func (e *Etcd) isOverdue() bool {
	return e.NewestBackup != nil && slices.ContainsFunc(e.activePlans(), e.missedRun)
}

// missedRun reports whether a run of the Plan was due after the newest Backup, and should have finished by now. A
// BackupJob may wait for hours in its schedule.window, so a job in progress excuses one run.
func (e *Etcd) missedRun(plan Plan) bool {
	takenAt := e.NewestBackup.TakenAt.Time
	backingUp := slices.ContainsFunc(e.Operations, func(operation protectionv1alpha1.Operation) bool {
		return operation.Type == typeBackup
	})

	// A run of an earlier schedule gets no grace period, unless it is still in progress. Otherwise an edit of the
	// schedule would make an overdue etcd protected for a while.
	if plan.runs.earlierRun.After(takenAt) {
		if !backingUp {
			return true
		}
		followingRun := plan.schedule.After(plan.runs.earlierRun)
		if e.passed(followingRun.Add(runGracePeriod)) {
			return true
		}
	}

	due := plan.schedule.After(laterTime(takenAt, plan.runs.scheduleSince))
	if plan.runs.announcedRun.After(takenAt) {
		due = plan.runs.announcedRun
	}
	if backingUp {
		due = plan.schedule.After(due)
	}
	return e.passed(due.Add(runGracePeriod))
}
