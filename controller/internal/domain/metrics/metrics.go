// Package metrics defines the Prometheus metrics that controllers set. Package state has those that are computed for each scrape.
package metrics

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
)

const namespace = "cozy_etcd"

// Results of a job.
const (
	Succeeded = "succeeded"
	Failed    = "failed"
	// Blocked is the result of a verification that could not be carried out.
	Blocked = "hindered"
)

var (
	// BackupJobs counts finished BackupJobs by namespace and result.
	BackupJobs = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace, Name: "backupjobs_total", Help: "BackupJobs that ended, by result.",
	}, []string{"namespace", "result"})
	// BackupSeconds is the time from startedAt to completedAt of successful BackupJobs.
	BackupSeconds = prometheus.NewHistogram(prometheus.HistogramOpts{
		Namespace: namespace, Name: "backup_duration_seconds", Help: "Time from start to success of a BackupJob.",
		Buckets: prometheus.ExponentialBuckets(1, 2, 12),
	})
	// LastBackup is the Unix time of the last successful backup of an application; alert on its age.
	LastBackup = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "last_successful_backup_timestamp_seconds",
		Help: "When the last successful backup of an application completed.",
	}, []string{"namespace", "application"})
	// LastBackupSize is the size of an application's newest Backup.
	LastBackupSize = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "last_backup_size_bytes", Help: "Size of the newest Backup of an application.",
	}, []string{"namespace", "application"})
	// PreviousBackupSize is the size of the Backup before the newest.
	PreviousBackupSize = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "previous_backup_size_bytes", Help: "Size of the Backup before the newest one of an application.",
	}, []string{"namespace", "application"})
	// PlanRunsSkipped counts scheduled runs that created no BackupJob, by reason.
	PlanRunsSkipped = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace, Name: "plan_runs_skipped_total", Help: "Scheduled runs of a Plan that were skipped.",
	}, []string{"namespace", "plan", "reason"})
	// RestoreJobs counts finished RestoreJobs by namespace and result.
	RestoreJobs = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace, Name: "restorejobs_total", Help: "RestoreJobs that ended, by result.",
	}, []string{"namespace", "result"})
	// RestoreSeconds is the time from the deletion of the old cluster until the new one serves, and until all its members are healthy.
	RestoreSeconds = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Namespace: namespace, Name: "restore_duration_seconds",
		Help:    "Time from the deletion of the old cluster until the restored one serves, or until all its members are healthy.",
		Buckets: prometheus.ExponentialBuckets(1, 2, 12),
	}, []string{"until"})
	// OrphanedCheckpoints is the number of restore checkpoints whose RestoreJob was deleted.
	OrphanedCheckpoints = prometheus.NewGauge(prometheus.GaugeOpts{
		Namespace: namespace, Name: "restore_records_orphaned",
		Help: "Restore checkpoints whose RestoreJob was deleted. Each may hold the only copy of a cluster's spec.",
	})
	// BackupVerifications counts verifications of Backups by result.
	BackupVerifications = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace, Name: "backup_proofs_total", Help: "Verifications of Backups, by result.",
	}, []string{"result"})
	// DamagedBackups is the number of Backups whose snapshot is missing or corrupt.
	DamagedBackups = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "backups_damaged", Help: "Backups that cannot be restored because their snapshot is missing or corrupt.",
	}, []string{"namespace", "application"})
	// UnmanagedBackups is the number of Backups that no retention rule can delete.
	UnmanagedBackups = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "backups_unmanaged", Help: "Backups that no retention rule can delete, by reason.",
	}, []string{"namespace", "application", "reason"})
	// MirrorLag is how long a Backup has waited that is newer than its application's newest copy.
	MirrorLag = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "mirror_lag_seconds",
		Help: "How long a Backup has waited that is newer than the application's newest copy in a BackupMirror, or 0.",
	}, []string{"mirror", "namespace", "application"})
	// MirrorPending is the number of Backups that wait for a copy.
	MirrorPending = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "mirror_pending_backups", Help: "Backups that a BackupMirror selects, and has no intact copy of.",
	}, []string{"mirror"})
	// MirrorCondition is 1 for each condition of a BackupMirror that is True, and 0 for the others.
	MirrorCondition = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "mirror_condition", Help: "1 if the condition of a BackupMirror is True, otherwise 0.",
	}, []string{"mirror", "condition"})
	// ChangeLogStatus is 1 for the reason that describes an etcd's change log.
	ChangeLogStatus = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "change_log_status", Help: "1 for the current reason of the ChangeLog condition.",
	}, []string{"namespace", "application", "reason"})
	// ChangeLogComplete is the time up to which the change log is stored; its age is the lag.
	ChangeLogComplete = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "change_log_complete_timestamp_seconds", Help: "Up to when the change log is stored.",
	}, []string{"namespace", "application"})
	// ChangeLogOldest is the start of the oldest window.
	ChangeLogOldest = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "change_log_oldest_timestamp_seconds", Help: "The earliest time that can be restored.",
	}, []string{"namespace", "application"})
	// ChangeLogWindows is the number of restorable windows.
	ChangeLogWindows = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "change_log_windows", Help: "Restorable windows. Gaps separate them.",
	}, []string{"namespace", "application"})
	// ChangeLogLastGap is when the open log started, if another one ended before it.
	ChangeLogLastGap = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "change_log_last_gap_timestamp_seconds", Help: "When recording resumed after the last gap.",
	}, []string{"namespace", "application", "cause"})
	// ChangeLogAuditFailed is 1 until a later audit passes.
	ChangeLogAuditFailed = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "change_log_audit_failed", Help: "1 if the last audit of the change log failed.",
	}, []string{"namespace", "application"})
	// ChangeLogAudits counts audits by result.
	ChangeLogAudits = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace, Name: "change_log_audits_total", Help: "Audits of change logs, by result.",
	}, []string{"result"})
	// StagedSnapshots is the number of staged snapshots that restores have left in S3.
	StagedSnapshots = prometheus.NewGauge(prometheus.GaugeOpts{
		Namespace: namespace, Name: "restore_copies_left",
		Help: "Staged snapshots of finished restores that are still in the object store. Each holds all data of a tenant.",
	})
)

func init() {
	ctrlmetrics.Registry.MustRegister(BackupJobs, BackupSeconds, LastBackup, PlanRunsSkipped, RestoreJobs, RestoreSeconds,
		OrphanedCheckpoints, StagedSnapshots, BackupVerifications, DamagedBackups, UnmanagedBackups, LastBackupSize, PreviousBackupSize,
		MirrorLag, MirrorPending, MirrorCondition, ChangeLogStatus, ChangeLogComplete, ChangeLogOldest, ChangeLogWindows, ChangeLogLastGap,
		ChangeLogAuditFailed, ChangeLogAudits)
}

// ForgetTenant drops the counters of a deleted or terminating namespace, so that they do not accumulate. r must be uncached.
func ForgetTenant(ctx context.Context, r client.Reader, name string) {
	tenant := &corev1.Namespace{}
	err := r.Get(ctx, client.ObjectKey{Name: name}, tenant)
	if apierrors.IsNotFound(err) || err == nil && !tenant.DeletionTimestamp.IsZero() {
		BackupJobs.DeletePartialMatch(prometheus.Labels{"namespace": name})
		RestoreJobs.DeletePartialMatch(prometheus.Labels{"namespace": name})
	}
}
