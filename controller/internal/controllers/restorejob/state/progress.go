package state

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// Terminal reports whether the restore has ended and its status says so.
//
// A final phase is not enough, since any client can set the phase, and Cozystack's built-in driver does. If there is a
// checkpoint, the Ready condition must show its outcome.
func Terminal(s Observed) bool {
	if !s.Job.Phase.Terminal() || s.Job.Reconciling {
		return false
	}
	if s.Checkpoint == nil {
		return true
	}
	if !Decided(s) {
		return false
	}

	outcome := s.Checkpoint.Outcome
	if s.Job.EndReason == outcome.Reason {
		return true
	}
	// A successful outcome is still reported as a failure if the data are not served afterwards.
	unserved := s.Job.EndReason == backupsv1alpha1.ReasonControlPlaneNotReady ||
		s.Job.EndReason == backupsv1alpha1.ReasonTargetLost
	return outcome.Succeeded && unserved
}

// Decided reports whether the checkpoint records the outcome, which is how the restore ends. The job may still have
// work to do, such as resuming the HelmRelease, before Terminal is true.
func Decided(s Observed) bool { return s.Checkpoint != nil && s.Checkpoint.Outcome != nil }

// Reversible reports whether the restore is in progress, but has neither deleted nor written anything.
func Reversible(s Observed) bool { return s.inProgress() && !s.changesData() }

// Writing reports whether a live restore has begun to write. From then on it cannot be aborted.
func Writing(s Observed) bool { return s.inProgress() && s.Checkpoint.HasIntent(checkpoint.StepWrite) }

// inProgress reports whether the restore has a checkpoint, but no outcome yet.
func (s Observed) inProgress() bool { return s.Checkpoint != nil && !Decided(s) }

// changesData reports whether the restore has saved the intent to delete the cluster or to write keys.
func (s Observed) changesData() bool {
	if s.Checkpoint == nil {
		return false
	}
	return s.Checkpoint.HasIntent(checkpoint.StepDelete) || s.Checkpoint.HasIntent(checkpoint.StepWrite)
}

// RollingBack reports whether the restored cluster was given up in favor of the safety snapshot.
func (s Observed) RollingBack() bool { return s.Checkpoint != nil && s.Checkpoint.Rollback != nil }

// RollbackPlanned reports whether a rollback is planned for the cluster as it is now. A cluster that has formed its
// first quorum since then has a cluster ID, and is judged again like any cluster that has just started.
func (s Observed) RollbackPlanned() bool {
	planned := s.Checkpoint.PlannedRollback
	return planned != nil && s.Ours() && s.Cluster.ClusterID == planned.FailedClusterID
}

// PhaseOverwritten reports whether another client set a final phase while the restore runs. The phase stays until the
// restore ends, because clients do not expect a final phase to change back.
func (s Observed) PhaseOverwritten() bool { return s.Job.Phase.Terminal() && !Terminal(s) }

// StatusCleared reports whether a job has ended but its phase does not say so, usually because a user removed the
// phase. Such a job must not run again. It would take the running cluster for the result of the new run, and its old
// safety snapshot for a current snapshot.
func (s Observed) StatusCleared() bool {
	if s.Job.Deleting {
		return false
	}
	cleanedUp := s.Job.Ran && s.Checkpoint == nil
	return cleanedUp && !Terminal(s)
}

// EndedBefore reports whether the final status has been written before.
func (s Observed) EndedBefore() bool {
	if s.StatusCleared() {
		return true
	}
	return s.Job.Ran && !s.Job.Reconciling
}

// HasFinalizer reports whether the job has a finalizer that this controller must remove. The finalizers of Cozystack's
// built-in driver count only once the job is being deleted.
func (s Observed) HasFinalizer() bool {
	if s.Job.Finalizer {
		return true
	}
	return s.Job.Deleting && s.Job.CozystackFinalizer
}

// Queued reports whether another job holds the lock or is ahead in the queue.
func (s Observed) Queued() bool { return !s.Lock.Mine && s.Lock.Ahead != "" }

// ReleaseDeleted reports whether the HelmRelease is being deleted or gone. A missing release counts only
// if the checkpoint records one, so s.Checkpoint must not be nil.
func (s Observed) ReleaseDeleted() bool {
	if s.Release == nil {
		return s.Checkpoint.Release != nil
	}
	return s.Release.Deleting
}

// ClusterUnwanted reports whether a deletion of the namespace or the HelmRelease would take the cluster with it.
func (s Observed) ClusterUnwanted() bool {
	return s.Namespace.Terminating || (s.ReleaseDeleted() && !s.keptOnUninstall())
}

// keptOnUninstall reports whether Helm would not delete the captured cluster with its release.
func (s Observed) keptOnUninstall() bool {
	captured := unstructured.Unstructured{Object: s.Checkpoint.Cluster}
	return captured.GetAnnotations()[helm.AnnotationResourcePolicy] == helm.PolicyKeep
}

// OldUID returns the UID of the cluster to delete: the captured cluster, or in a rollback the cluster that failed.
func (s Observed) OldUID() string {
	uid, _ := s.Checkpoint.ClusterToDelete()
	return string(uid)
}

// OldClusterID returns the cluster ID of the cluster to delete.
func (s Observed) OldClusterID() string {
	_, clusterID := s.Checkpoint.ClusterToDelete()
	return clusterID
}

// ReleaseOrphaned reports whether the job's checkpoint was deleted, but the HelmRelease is still marked as suspended by
// this job and has its finalizer.
func (s Observed) ReleaseOrphaned() bool {
	if s.Checkpoint != nil || s.Release == nil {
		return false
	}
	return s.Release.SuspendedByJob && s.Release.Finalizer
}

// Ours reports whether this restore created the EtcdCluster.
func (s Observed) Ours() bool { return s.Cluster != nil && s.Cluster.CreatedByJob }

// OtherClusterExists reports whether an EtcdCluster exists that this restore did not create.
func (s Observed) OtherClusterExists() bool { return s.Cluster != nil && !s.Cluster.CreatedByJob }

// Bootstrapped reports whether a cluster exists that once formed a quorum, and is not being deleted. While such a
// cluster exists, Flux cannot create an empty cluster in its place.
func (s Observed) Bootstrapped() bool {
	if s.Cluster == nil || s.Cluster.Deleting {
		return false
	}
	return s.Cluster.ClusterID != ""
}

// HasLeftovers reports whether a previous or terminating cluster, or any of its objects, blocks the recreation.
func (s Observed) HasLeftovers() bool {
	if s.Cluster != nil {
		return !s.Cluster.CreatedByJob || s.Cluster.Deleting
	}
	return len(s.Leftovers) > 0
}

// DescribeLeftovers lists the objects that block the recreation, with their finalizers.
func (s Observed) DescribeLeftovers() string {
	parts := s.Leftovers
	if s.Cluster != nil {
		parts = append([]string{"EtcdCluster" + HeldBy(s.Cluster.Finalizers)}, parts...)
	}
	return strings.Join(parts, "; ")
}

// HeldBy names an object's finalizers, as a suffix for the object's name in a message. It returns "" if there are none.
func HeldBy(finalizers []string) string {
	if len(finalizers) == 0 {
		return ""
	}
	return fmt.Sprintf(", held by finalizer %s", strings.Join(finalizers, ", "))
}

// Refused reports whether a check has found an obstacle.
func Refused(s Observed) bool { return len(s.Obstacles) > 0 }
