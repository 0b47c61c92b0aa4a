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

// grace is how long after its scheduled time a run must have left a Backup. A daily Plan is then overdue when EtcdBackupTooOld fires.
const grace = 2 * time.Hour

// dueRuns describes when the runs of a Plan were due. Its schedule says nothing about the time before its last edit, or about the time
// in which the etcd was scaled to zero.
type dueRuns struct {
	// since is the time from which the schedule applies.
	since time.Time
	// earlier is the last run that was due before then, or zero.
	earlier time.Time
	// announced is the next run of the previous schedule. It is set only until the controller has seen the edit.
	announced time.Time
}

func dueRunsOf(p *backupsv1alpha1.Plan) dueRuns {
	conditions := p.Status.Conditions
	runs := dueRuns{
		since:   latest(p.CreationTimestamp.Time, status.Find(conditions, backupsv1alpha1.ConditionScheduleApplied).LastTransitionTime.Time),
		earlier: status.Find(conditions, backupsv1alpha1.ConditionEarlierRun).LastTransitionTime.Time,
	}
	next := status.Find(conditions, backupsv1alpha1.ConditionNextRun)
	if next.Status == metav1.ConditionTrue && next.ObservedGeneration != p.Generation {
		runs.announced = next.LastTransitionTime.Time
		runs.earlier = latest(runs.earlier, cron.LastDueRun(conditions))
	}
	return runs
}

func latest(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// missedRun reports whether a run of the Plan was due after the newest Backup, and should have finished. A job may wait for hours in its
// schedule.window, so one in progress excuses one run.
func (e *Etcd) missedRun(p Plan) bool {
	taken := e.NewestBackup.TakenAt.Time
	backingUp := slices.ContainsFunc(e.Operations, func(o protectionv1alpha1.Operation) bool { return o.Type == typeBackup })
	// That run gets no grace unless it is still in progress. Otherwise an edit would make an overdue etcd protected for a while.
	if p.runs.earlier.After(taken) {
		if !backingUp || e.passed(p.schedule.After(p.runs.earlier).Add(grace)) {
			return true
		}
	}
	due := p.schedule.After(latest(taken, p.runs.since))
	if p.runs.announced.After(taken) {
		due = p.runs.announced
	}
	if backingUp {
		due = p.schedule.After(due)
	}
	return e.passed(due.Add(grace))
}
