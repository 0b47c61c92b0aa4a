package state

import (
	"fmt"
	"strings"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// Terminal reports whether the restore has ended and its status says so. A final phase is not enough, since any client can set one, and
// Cozystack's built-in driver does. If there is a checkpoint, the conditions must show its outcome.
func Terminal(s Observed) bool {
	switch {
	case !s.Job.Phase.Terminal() || s.Job.Reconciling:
		return false
	case s.Checkpoint == nil:
		return true
	}
	return Decided(s) && (s.Job.EndReason == s.Checkpoint.Outcome.Reason ||
		s.Checkpoint.Outcome.Succeeded && s.Job.EndReason == backupsv1alpha1.ReasonControlPlaneNotReady)
}

// Decided reports whether the outcome is recorded.
func Decided(s Observed) bool { return s.Checkpoint != nil && s.Checkpoint.Outcome != nil }

// Reversible reports whether the restore has begun, but has neither deleted nor written anything.
func Reversible(s Observed) bool {
	return s.Checkpoint != nil && !Decided(s) && !s.Checkpoint.DeleteIntended && !s.Checkpoint.WriteIntended
}

// Writing reports whether a live restore has begun to write. From then on it cannot be aborted.
func Writing(s Observed) bool {
	return s.Checkpoint != nil && !Decided(s) && s.Checkpoint.WriteIntended
}

// RollingBack reports whether the restored cluster was given up in favor of the safety snapshot.
func (s Observed) RollingBack() bool { return s.Checkpoint != nil && !s.Checkpoint.RollbackAt.IsZero() }

// PhaseOverwritten reports whether another client set a final phase while the restore runs. The phase stays until the restore ends,
// because clients do not expect a final phase to change back.
func (s Observed) PhaseOverwritten() bool { return s.Job.Phase.Terminal() && !Terminal(s) }

// StatusCleared reports whether a job has ended but its phase does not say so, usually because a user removed it. If it ran again, it
// would mistake the live cluster for one that it had restored, and an old safety snapshot for a current one.
func (s Observed) StatusCleared() bool {
	return s.Checkpoint == nil && s.Job.Ran && !Terminal(s) && !s.Job.Deleting
}

// EndedBefore reports whether the final status has been written before.
func (s Observed) EndedBefore() bool { return s.StatusCleared() || (s.Job.Ran && !s.Job.Reconciling) }

// HasFinalizer reports whether the job has a finalizer that this controller must remove.
func (s Observed) HasFinalizer() bool {
	return s.Job.Finalizer || (s.Job.Deleting && s.Job.CozystackFinalizer)
}

// Queued reports whether another job holds the lock or is ahead in the queue.
func (s Observed) Queued() bool { return !s.Lock.Mine && s.Lock.Ahead != "" }

// ReleaseDeleted reports whether the HelmRelease, and with it the application, is being deleted or gone.
func (s Observed) ReleaseDeleted() bool {
	if s.Release == nil {
		return s.Checkpoint.HasRelease
	}
	return s.Release.Deleting
}

// ReleaseOrphaned reports whether this restore still holds the HelmRelease although its checkpoint was deleted.
func (s Observed) ReleaseOrphaned() bool {
	return s.Checkpoint == nil && s.Release != nil && s.Release.SuspendedByJob && s.Release.Finalizer
}

// Ours reports whether this restore created the EtcdCluster.
func (s Observed) Ours() bool { return s.Cluster != nil && s.Cluster.CreatedByJob }

// OtherClusterExists reports whether an EtcdCluster exists that this restore did not create.
func (s Observed) OtherClusterExists() bool { return s.Cluster != nil && !s.Cluster.CreatedByJob }

// Bootstrapped reports whether a cluster exists that once formed a quorum. Flux cannot turn such a cluster into an empty one.
func (s Observed) Bootstrapped() bool {
	return s.Cluster != nil && !s.Cluster.Deleting && s.Cluster.ClusterID != ""
}

// HasLeftovers reports whether a previous or terminating cluster, or any of its objects, blocks the recreation.
func (s Observed) HasLeftovers() bool {
	if s.Cluster != nil {
		return !s.Cluster.CreatedByJob || s.Cluster.Deleting
	}
	return len(s.Leftovers) > 0
}

// DescribeLeftovers lists them with their finalizers.
func (s Observed) DescribeLeftovers() string {
	parts := s.Leftovers
	if s.Cluster != nil {
		parts = append([]string{"EtcdCluster" + HeldBy(s.Cluster.Finalizers)}, parts...)
	}
	return strings.Join(parts, "; ")
}

// HeldBy returns the suffix for the name of an object that has finalizers.
func HeldBy(finalizers []string) string {
	if len(finalizers) == 0 {
		return ""
	}
	return fmt.Sprintf(", held by finalizer %s", strings.Join(finalizers, ", "))
}
