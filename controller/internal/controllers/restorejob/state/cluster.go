package state

import (
	"fmt"
	"strings"
	"time"
)

// Ours tells that the EtcdCluster is the one that this restore made.
func (s Observed) Ours() bool { return s.Cluster != nil && s.Cluster.Ours }

// Latched tells that a cluster is there that formed a quorum once: what Flux does to it cannot make an empty one.
func (s Observed) Latched() bool {
	return s.Cluster != nil && !s.Cluster.Deleting && s.Cluster.ClusterID != ""
}

// Former tells that an EtcdCluster is there that this restore did not create.
func (s Observed) Former() bool { return s.Cluster != nil && !s.Cluster.Ours }

// Remains tells that something of an earlier cluster, or a cluster that goes away again, is in the way.
func (s Observed) Remains() bool {
	if s.Cluster != nil {
		return !s.Cluster.Ours || s.Cluster.Deleting
	}
	return len(s.Leftovers) > 0
}

// Remaining names what is left of an earlier cluster, with what holds it.
func (s Observed) Remaining() string {
	parts := s.Leftovers
	if s.Cluster != nil {
		parts = append([]string{"EtcdCluster" + HeldBy(s.Cluster.Finalizers)}, parts...)
	}
	return strings.Join(parts, "; ")
}

// HeldBy ends the name of an object that finalizers keep.
func HeldBy(finalizers []string) string {
	if len(finalizers) == 0 {
		return ""
	}
	return fmt.Sprintf(", held by finalizer %s", strings.Join(finalizers, ", "))
}

// StartsFrom tells that a cluster without a cluster ID names a prepared copy: its seed may still have to read it.
func (s Observed) StartsFrom(key string) bool {
	return s.Cluster != nil && s.Cluster.ClusterID == "" && s.Cluster.StartsFrom == key
}

// Stale tells that the record no longer holds the live cluster: it was edited, replaced, created or removed since.
func (s Observed) Stale() bool {
	if s.Cluster == nil {
		return s.Checkpoint.OldUID != ""
	}
	return s.Cluster.UID != s.Checkpoint.OldUID || !s.Cluster.Captured
}

// FreshIntent is how long an intent to delete stands. What it rests on, such as the revisions that the copies are ahead of, was looked at just before it.
const FreshIntent = time.Minute

// Outdated tells that the captured cluster lives on behind an intent to delete it that no longer stands: the controller was away, somebody edited the cluster,
// or the deadline has passed. Nothing is lost yet, so everything is looked at again.
func (s Observed) Outdated() bool {
	if s.RollingBack() || !s.Former() || s.Cluster.Deleting || s.Cluster.UID != s.Checkpoint.OldUID {
		return false
	}
	late := s.Expired() || !s.Now.Before(s.Checkpoint.DeleteAt.Add(FreshIntent))
	return late || s.Stale() || s.Namespace.Terminating || s.ReleaseGoing()
}

// VersionFits tells whether the operator's restore knows the minor of the version that will run.
func (s Observed) VersionFits() bool {
	for _, minor := range s.Request.Restorable {
		if strings.HasPrefix(s.Request.Version, minor+".") {
			return true
		}
	}
	return false
}

// ActionRemember is about the EtcdCluster: its list of what was restored.

// Forgets tells that a restore has succeeded, and that its cluster does not know of it yet.
func (s Observed) Forgets() bool {
	return Decided(s) && s.Checkpoint.Outcome.Succeeded && !s.Checkpoint.DryRun && (s.Ours() || (s.Checkpoint.Live() && s.Cluster != nil)) && !s.Cluster.Deleting && !s.Cluster.Remembers
}

// Unneeded tells that volumes are kept of a cluster that is not deleted after all.
func (s Observed) Unneeded() bool {
	return Decided(s) && !s.Checkpoint.DeleteIntended && len(s.Volumes.Kept) > 0
}

// Restarting tells that the consumers' turn has come: the restored cluster, or that of a rollback, is there, and its release works again. Every step is
// bounded in time, so what the Pods do decides nothing about the restore's success.
func (s Observed) Restarting() bool {
	return Decided(s) && s.Checkpoint.Outcome.Returned() && !s.Checkpoint.DryRun && !s.Checkpoint.KeepConsumers && s.Ours() && s.Latched() &&
		!s.Job.Deleting && !s.Namespace.Terminating
}

// MayReport tells that the report is due. A dry run reports what does not fit, too; a restore that is refused leaves nothing behind.
func (s Observed) MayReport() bool {
	return !s.Reported && (s.Checkpoint.DryRun || s.Unfit == nil)
}
