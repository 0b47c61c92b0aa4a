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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// ObserveJob returns the state of the RestoreJob itself.
func ObserveJob(job *backupsv1alpha1.RestoreJob) state.Job {
	f := state.Job{
		Deleting:           !job.DeletionTimestamp.IsZero(),
		Finalizer:          controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer),
		CozystackFinalizer: hasCozystackFinalizer(job),
		Phase:              job.Status.Phase,
		CreatedAt:          job.CreationTimestamp.Time,
		Deleted:            meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionDeleted) != nil,
		Reported:           meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionReported),
		Serving:            meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionServing),
		RollbackShown:      meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionRolledBack) != nil,
	}
	f.Reconciling = meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionReconciling)
	switch ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady); {
	case ready == nil:
	case f.Reconciling:
		f.LastMessage = ready.Message
	default:
		f.EndReason, f.Succeeded, f.EndMessage = ready.Reason, ready.Status == metav1.ConditionTrue, ready.Message
	}
	if uid := job.Annotations[backupsv1alpha1.AnnotationRunAs]; uid != string(job.UID) {
		f.CopyOf = uid
	} else {
		f.Ran = uid != "" && !f.Finalizer
	}
	if job.Status.StartedAt != nil {
		f.StartedAt = job.Status.StartedAt.Time
	}
	return f
}

func hasCozystackFinalizer(o client.Object) bool {
	return controllerutil.ContainsFinalizer(o, backupsv1alpha1.CozystackCleanupFinalizer) ||
		controllerutil.ContainsFinalizer(o, backupsv1alpha1.CozystackVeleroCleanupFinalizer)
}

// Finished reports whether a job needs no more reconciles.
func Finished(job *backupsv1alpha1.RestoreJob) bool {
	s := state.Observed{Job: ObserveJob(job)}
	return state.Terminal(s) && !s.HasFinalizer()
}

// ObserveCluster reads the application's EtcdCluster, if there is one.
func ObserveCluster(ctx context.Context, rc *Context) error {
	u, err := lineage.RunningCluster(ctx, rc.Reader, rc.Job.Namespace, rc.Application())
	if u == nil {
		return err
	}
	rc.Cluster = u
	rc.State.Cluster = clusterState(u, rc.Job.UID)
	if rc.Checkpoint == nil {
		rc.observeHistory()
	} else {
		rc.observeFailedCluster()
		rc.State.Cluster.RestoreListed = clusterspec.InHistory(u, rc.Checkpoint)
		rc.State.Cluster.Captured = clusterspec.MatchesCapture(u, rc.Checkpoint.Cluster)
		rc.State.Cluster.FieldsOwned = clusterspec.HasDesiredManagedFields(u, rc.Checkpoint)
		rc.State.Cluster.DeadlineRaised = clusterspec.DeadlineRaised(u, rc.Checkpoint)
	}
	return nil
}

func clusterState(u *unstructured.Unstructured, job types.UID) *observed.Cluster {
	f := &observed.Cluster{
		UID: string(u.GetUID()), Deleting: u.GetDeletionTimestamp() != nil, Finalizers: u.GetFinalizers(),
		CreatedAt:    u.GetCreationTimestamp().Time,
		CreatedByJob: u.GetAnnotations()[backupsv1alpha1.AnnotationRestoredBy] == string(job),
	}
	f.ClusterID = members.ClusterID(u)
	f.SourceKey, _, _ = unstructured.NestedString(u.Object, "spec", "bootstrap", "restore", "source", "s3", "key")
	f.Replicas, _ = clusterspec.NestedInt(u.Object, "spec", "replicas")
	f.ReadyMembers, _ = clusterspec.NestedInt(u.Object, "status", "readyMembers")
	if f.QuotaBytes, _ = clusterspec.NestedInt(u.Object, "spec", "options", "quotaBackendBytes"); f.QuotaBytes <= 0 {
		f.QuotaBytes = specdiff.DefaultQuota
	}
	readConditions(f, u)
	return f
}

func readConditions(f *observed.Cluster, u *unstructured.Unstructured) {
	conditions, _, _ := unstructured.NestedSlice(u.Object, "status", "conditions")
	for _, c := range conditions {
		condition, ok := c.(map[string]any)
		if !ok {
			continue
		}
		observed, _ := clusterspec.NestedInt(condition, "observedGeneration")
		kind, value, reason := condition["type"], condition["status"], condition["reason"]
		if kind == etcdv1alpha2.ConditionProgressing && value == "False" && reason == etcdv1alpha2.ReasonReconciled &&
			observed == u.GetGeneration() {
			f.Reconciled = true
		}
		message, _ := condition["message"].(string)
		switch reason {
		case etcdv1alpha2.ReasonBootstrapFailed:
			f.BootstrapFailed = cmp.Or(message, etcdv1alpha2.ReasonBootstrapFailed)
		case etcdv1alpha2.ReasonClusterUnreachable:
			f.Unreachable = status.Brief(message)
		}
	}
}

// observeHistory checks whether a job of the same name has already restored the same Backup into the cluster. A dry run may be repeated.
func (rc *Context) observeHistory() {
	if rc.Request == nil || rc.Request.Options.DryRun || rc.Cluster.GetDeletionTimestamp() != nil {
		return
	}
	asked := clusterspec.HistoryEntry{Job: rc.Job.Name, BackupUID: rc.Request.Backup.UID, ControlPlaneUID: rc.Request.Options.ControlPlaneUID}
	for _, m := range clusterspec.History(rc.Cluster) {
		if m.Same(asked) {
			rc.State.Request.RestoredAt = m.At.Time
		}
	}
}

// observeFailedCluster distinguishes the cluster of a rollback from the failed one. Both have this restore's annotation.
func (rc *Context) observeFailedCluster() {
	f, cp := rc.State.Cluster, rc.Checkpoint
	if cp.Rollback == nil || !f.CreatedByJob {
		return
	}
	f.CreatedByJob = f.UID != string(cp.Rollback.FailedUID) && f.SourceKey == cp.BootstrapSource().Key
	f.Failed = !f.CreatedByJob
}
