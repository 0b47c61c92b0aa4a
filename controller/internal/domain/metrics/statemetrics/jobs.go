package statemetrics

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

var (
	lastFailedBackup = newDesc("last_failed_backup_timestamp_seconds",
		"When the last BackupJob of an etcd ended, if it failed.", "namespace", "application")
	lastFailedRestore = newDesc("last_failed_restore_timestamp_seconds",
		"When a RestoreJob last failed after it had changed an etcd, unless a later one has succeeded.",
		"namespace", "effect")
	planLastRunLost = newDesc("plan_last_run_lost",
		"A Plan whose last scheduled run created no BackupJob. Always 1.", "namespace", "plan", "reason")
)

// collectFailedBackups reports the etcds whose last BackupJob has failed. It relies on package jobcache, which keeps
// such a job in the cache.
func (o *objects) collectFailedBackups(emit emitFunc) {
	last := map[client.ObjectKey]*backupsv1alpha1.BackupJob{}
	for i := range o.backupJobs.Items {
		job := &o.backupJobs.Items[i]
		if !backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) || job.Status.CompletedAt == nil {
			continue
		}
		etcd := client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.ApplicationRef.Name}
		if last[etcd] == nil || metrics.EndedBefore(last[etcd], job) {
			last[etcd] = job
		}
	}

	// Only running clusters are reported: a job can name any etcd, and an etcd that is scaled to zero gets no later
	// job.
	for i := range o.clusters.Items {
		cluster := &o.clusters.Items[i]
		job := last[client.ObjectKeyFromObject(cluster)]
		if job == nil || etcdv1alpha2.Parked(cluster) { // parked means scaled to zero
			continue
		}
		if job.Status.Phase == backupsv1alpha1.BackupJobFailed {
			emit(lastFailedBackup, job.Status.CompletedAt.Unix(), cluster.GetNamespace(), cluster.GetName())
		}
	}
}

// collectFailedRestores reports by namespace, because a RestoreJob names only its Backup, and not its etcd.
func (o *objects) collectFailedRestores(emit emitFunc) {
	type failure struct {
		namespace string
		effect    metrics.RestoreEffect
	}
	failedAt := map[failure]int64{}
	succeededAt := map[string]int64{}
	for i := range o.restores.Items {
		job := &o.restores.Items[i]
		if !startedOnAnEtcd(job) || job.Status.CompletedAt == nil {
			continue
		}
		ended := job.Status.CompletedAt.Unix()
		if job.Status.Phase == backupsv1alpha1.RestoreJobFailed {
			key := failure{namespace: job.Namespace, effect: metrics.EffectOfFailedRestore(job)}
			failedAt[key] = max(failedAt[key], ended)
		} else if status.ReadyReason(job.Status.Conditions) == backupsv1alpha1.ReasonSucceeded {
			// A dry run ends with another reason, so it does not hide a failure.
			succeededAt[job.Namespace] = max(succeededAt[job.Namespace], ended)
		}
	}

	for key, ended := range failedAt {
		if key.effect != metrics.NothingChanged && ended >= succeededAt[key.namespace] {
			emit(lastFailedRestore, ended, key.namespace, string(key.effect))
		}
	}
}

// startedOnAnEtcd reports whether a job has saved the spec of an EtcdCluster, as its Captured condition shows. That
// excludes the jobs of other drivers. It also excludes the jobs of Kubernetes applications. Each of these passes the
// work to a RestoreJob of the etcd, and that job is counted instead.
func startedOnAnEtcd(job *backupsv1alpha1.RestoreJob) bool {
	captured := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionCaptured) != nil
	return captured && !job.IsDelegated()
}

func (o *objects) collectLostRuns(emit emitFunc) {
	for i := range o.plans.Items {
		plan := &o.plans.Items[i]
		lastRun := status.Find(plan.Status.Conditions, backupsv1alpha1.ConditionLastRun)
		// No run is expected while the cluster is scaled to zero. Without an application, no later run could end the alert.
		intended := lastRun.Reason == backupsv1alpha1.ReasonClusterParked
		applicationGone := status.ReadyReason(plan.Status.Conditions) == backupsv1alpha1.ReasonApplicationNotFound
		if lastRun.Status == metav1.ConditionFalse && !intended && !applicationGone {
			emit(planLastRunLost, 1, plan.Namespace, plan.Name, lastRun.Reason)
		}
	}
}
