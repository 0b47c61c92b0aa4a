// Package metrics holds what the controller counts. docs/reference.md lists names and labels.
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
	// Hindered is a proof that something stood in the way of.
	Hindered = "hindered"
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
		Namespace: namespace, Name: "last_successful_backup_timestamp_seconds", Help: "When the last successful backup of an application completed.",
	}, []string{"namespace", "application"})
	// PlanRunsSkipped counts scheduled runs that made no BackupJob, by reason.
	PlanRunsSkipped = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace, Name: "plan_runs_skipped_total", Help: "Scheduled runs of a Plan that were skipped.",
	}, []string{"namespace", "plan", "reason"})
	// RestoreJobs counts finished RestoreJobs by namespace and result.
	RestoreJobs = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace, Name: "restorejobs_total", Help: "RestoreJobs that ended, by result.",
	}, []string{"namespace", "result"})
	// RestoreSeconds is the time from the deletion of the old cluster until a phase of the new one: serving or whole.
	RestoreSeconds = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Namespace: namespace, Name: "restore_duration_seconds", Help: "Time from the deletion of the old cluster until the restored one serves or is whole.",
		Buckets: prometheus.ExponentialBuckets(1, 2, 12),
	}, []string{"until"})
	// OrphanedRecords is the number of restore records whose RestoreJob is gone.
	OrphanedRecords = prometheus.NewGauge(prometheus.GaugeOpts{
		Namespace: namespace, Name: "restore_records_orphaned", Help: "Records of restores whose RestoreJob is gone; each may be the last place of a cluster's spec.",
	})
	// BackupProofs counts proofs of Backups by what they have shown.
	BackupProofs = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace, Name: "backup_proofs_total", Help: "Proofs of Backups, by what they have shown.",
	}, []string{"result"})
	// DamagedBackups is the number of Backups whose object is gone or damaged.
	DamagedBackups = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "backups_damaged", Help: "Backups that cannot be restored, as their object is gone or damaged.",
	}, []string{"namespace", "application"})
	// UnmanagedBackups is the number of Backups that no retention rule can delete.
	UnmanagedBackups = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "backups_unmanaged", Help: "Backups that no retention rule can delete, by reason.",
	}, []string{"namespace", "application", "reason"})
	// PreparedCopies is the number of copies in S3 that restores left behind.
	PreparedCopies = prometheus.NewGauge(prometheus.GaugeOpts{
		Namespace: namespace, Name: "restore_copies_left", Help: "Prepared copies of restores that have ended which are still in the store; each holds all data of a tenant.",
	})
)

func init() {
	ctrlmetrics.Registry.MustRegister(BackupJobs, BackupSeconds, LastBackup, PlanRunsSkipped, RestoreJobs, RestoreSeconds, OrphanedRecords, PreparedCopies,
		BackupProofs, DamagedBackups, UnmanagedBackups)
}

// ForgetTenant drops the counters of a namespace that is gone or going: tenants come and go for as long as the process lives. The reader asks the API server.
func ForgetTenant(ctx context.Context, r client.Reader, name string) {
	tenant := &corev1.Namespace{}
	err := r.Get(ctx, client.ObjectKey{Name: name}, tenant)
	if apierrors.IsNotFound(err) || err == nil && !tenant.DeletionTimestamp.IsZero() {
		BackupJobs.DeletePartialMatch(prometheus.Labels{"namespace": name})
		RestoreJobs.DeletePartialMatch(prometheus.Labels{"namespace": name})
	}
}
