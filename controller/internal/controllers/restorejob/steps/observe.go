package steps

import (
	"cmp"
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// ObserveJob returns the state of the RestoreJob itself.
func ObserveJob(job *backupsv1alpha1.RestoreJob) state.Job {
	conditions := job.Status.Conditions
	facts := state.Job{
		Deleting:           !job.DeletionTimestamp.IsZero(),
		Finalizer:          controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer),
		CozystackFinalizer: hasCozystackFinalizer(job),
		Phase:              job.Status.Phase,
		CreatedAt:          job.CreationTimestamp.Time,
		Deleted:            meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionDeleted) != nil,
		RollbackShown:      meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionRolledBack) != nil,
		Reported:           meta.IsStatusConditionTrue(conditions, backupsv1alpha1.ConditionReported),
		Serving:            meta.IsStatusConditionTrue(conditions, backupsv1alpha1.ConditionServing),
		Reconciling:        meta.IsStatusConditionTrue(conditions, backupsv1alpha1.ConditionReconciling),
	}
	if job.Status.StartedAt != nil {
		facts.StartedAt = job.Status.StartedAt.Time
	}

	if ready := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionReady); ready != nil {
		if facts.Reconciling {
			facts.LastMessage = ready.Message
			if ready.Reason == backupsv1alpha1.ReasonRetrying {
				facts.LastError = ready.Message
			}
		} else {
			facts.Succeeded = ready.Status == metav1.ConditionTrue
			facts.EndReason = ready.Reason
			facts.EndMessage = ready.Message
		}
	}

	// A job is annotated with its own UID when it begins. A copy of the job keeps the annotation, but gets another UID.
	if runAs := job.Annotations[backupsv1alpha1.AnnotationRunAs]; runAs != "" {
		if runAs == string(job.UID) {
			// The job has begun. It removes its finalizer only after it has ended.
			facts.Ran = !facts.Finalizer
			facts.HadCheckpoint = meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionCaptured) != nil
		} else {
			facts.CopyOf = runAs
		}
	}
	return facts
}

func hasCozystackFinalizer(job client.Object) bool {
	return controllerutil.ContainsFinalizer(job, backupsv1alpha1.CozystackCleanupFinalizer) ||
		controllerutil.ContainsFinalizer(job, backupsv1alpha1.CozystackVeleroCleanupFinalizer)
}

// Finished reports whether a job needs no more reconciles.
func Finished(job *backupsv1alpha1.RestoreJob) bool {
	s := state.Observed{Job: ObserveJob(job)}
	return state.Terminal(s) && !s.HasFinalizer()
}

// ObserveCluster reads the application's EtcdCluster, if it exists.
func ObserveCluster(ctx context.Context, rc *Context) error {
	cluster, err := lineage.RunningCluster(ctx, rc.Uncached, rc.Job.Namespace, rc.Application())
	if err != nil {
		return err
	}
	if cluster == nil {
		return nil
	}
	rc.Cluster = cluster
	rc.State.Cluster = clusterState(cluster, rc.Job.UID)

	if rc.Checkpoint == nil {
		rc.observeHistory()
		return nil
	}
	rc.observeFailedCluster()
	rc.State.Cluster.RestoreListed = clusterspec.InHistory(cluster, rc.Checkpoint)
	rc.State.Cluster.Captured = clusterspec.MatchesCapture(cluster, rc.Checkpoint.Cluster)
	rc.State.Cluster.FieldsOwned = clusterspec.HasDesiredManagedFields(cluster, rc.Checkpoint)
	rc.State.Cluster.DeadlineRaised = clusterspec.DeadlineRaised(cluster, rc.Checkpoint)
	return nil
}

// clusterState returns the facts about an EtcdCluster that do not depend on the checkpoint.
func clusterState(cluster *unstructured.Unstructured, job types.UID) *observed.Cluster {
	facts := &observed.Cluster{
		Name:         cluster.GetName(),
		UID:          string(cluster.GetUID()),
		Deleting:     cluster.GetDeletionTimestamp() != nil,
		Finalizers:   cluster.GetFinalizers(),
		CreatedAt:    cluster.GetCreationTimestamp().Time,
		CreatedByJob: cluster.GetAnnotations()[backupsv1alpha1.AnnotationRestoredBy] == string(job),
		ClusterID:    members.ClusterID(cluster),
	}

	object := cluster.Object
	facts.SourceKey = etcdv1alpha2.BootstrapKey(cluster)
	facts.Replicas, _ = clusterspec.NestedInt(object, "spec", "replicas")
	facts.ReadyMembers, _ = clusterspec.NestedInt(object, "status", "readyMembers")
	facts.QuotaBytes, _ = clusterspec.NestedInt(object, "spec", "options", "quotaBackendBytes")
	if facts.QuotaBytes <= 0 {
		facts.QuotaBytes = rolloutdiff.DefaultQuota
	}

	readClusterConditions(facts, cluster)
	return facts
}

// readClusterConditions sets the facts that the operator reports in the conditions of an EtcdCluster.
func readClusterConditions(facts *observed.Cluster, cluster *unstructured.Unstructured) {
	conditions, _, _ := unstructured.NestedSlice(cluster.Object, "status", "conditions")
	for _, item := range conditions {
		condition, ok := item.(map[string]any)
		if !ok {
			continue
		}
		if showsReconciled(condition, cluster.GetGeneration()) {
			facts.Reconciled = true
		}

		message, _ := condition["message"].(string)
		switch condition["reason"] {
		case etcdv1alpha2.ReasonBootstrapFailed:
			facts.BootstrapFailed = cmp.Or(message, etcdv1alpha2.ReasonBootstrapFailed)
		case etcdv1alpha2.ReasonClusterUnreachable:
			facts.Unreachable = status.Brief(message)
		}
	}
}

// showsReconciled reports whether a condition says that the operator has finished its work on this generation.
func showsReconciled(condition map[string]any, generation int64) bool {
	if condition["type"] != etcdv1alpha2.ConditionProgressing {
		return false
	}
	finished := condition["status"] == "False" && condition["reason"] == etcdv1alpha2.ReasonReconciled
	observedGeneration, _ := clusterspec.NestedInt(condition, "observedGeneration")
	return finished && observedGeneration == generation
}

// observeHistory checks whether a job of the same name has already restored the same Backup into the cluster. It
// skips a dry run, which may be repeated, and a cluster that is being deleted.
func (rc *Context) observeHistory() {
	if rc.Request == nil || rc.Request.Options.DryRun {
		return
	}
	if rc.Cluster.GetDeletionTimestamp() != nil {
		return
	}

	requested := clusterspec.HistoryEntry{
		Job:             rc.Job.Name,
		BackupUID:       rc.Request.Backup.UID,
		ControlPlaneUID: rc.Request.Options.ControlPlaneUID,
	}
	for _, entry := range clusterspec.History(rc.Cluster) {
		if entry.Same(requested) {
			rc.State.Request.RestoredAt = entry.At.Time
		}
	}
}

// observeFailedCluster tells two clusters apart during a rollback: the restored cluster that has failed, and the
// cluster that replaces it. Both have this restore's annotation. The failed cluster loses the fact CreatedByJob, so
// that the rules delete it.
func (rc *Context) observeFailedCluster() {
	cluster := rc.State.Cluster
	rollback := rc.Checkpoint.Rollback
	if rollback == nil || !cluster.CreatedByJob {
		return
	}

	hasFailedUID := cluster.UID == string(rollback.FailedUID)
	startsFromSafetySnapshot := cluster.SourceKey == rc.Checkpoint.BootstrapSource().Key
	cluster.Failed = hasFailedUID || !startsFromSafetySnapshot
	cluster.CreatedByJob = !cluster.Failed
}
