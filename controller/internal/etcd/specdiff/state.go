package specdiff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
)

// Replicas returns the number of members that a spec asks for.
func Replicas(spec etcdv1alpha2.EtcdClusterSpec) int {
	return int(ptr.Deref(spec.Replicas, int32(etcdv1alpha2.DefaultReplicas)))
}

// Serving reports whether the member is a ready voter.
func (m Member) Serving() bool {
	return m.Status.IsVoter && m.ready()
}

func (m Member) ready() bool {
	reportedReady := meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady)
	if !reportedReady || !m.DeletionTimestamp.IsZero() {
		return false
	}

	// The Pod is checked too, because the member's status lags behind the Pod.
	return m.Pod != nil && m.Pod.DeletionTimestamp.IsZero() && !pods.Ended(m.Pod)
}

// Crashed reports whether the member's etcd has exited and is waiting to be restarted.
func (m Member) Crashed() bool {
	if m.Pod == nil {
		return false
	}
	for _, container := range m.Pod.Status.ContainerStatuses {
		if container.Name != etcdContainer {
			continue
		}
		exited := container.State.Terminated != nil
		awaitsRestart := container.State.Waiting != nil && container.LastTerminationState.Terminated != nil
		if exited || awaitsRestart {
			return true
		}
	}
	return false
}

// OOMKilledSince reports whether the member's etcd was last terminated for lack of memory, at or after the given time.
func (m Member) OOMKilledSince(since time.Time) bool {
	if m.Pod == nil {
		return false
	}
	for _, container := range m.Pod.Status.ContainerStatuses {
		if container.Name != etcdContainer {
			continue
		}
		if isOOMKillSince(container.State, since) || isOOMKillSince(container.LastTerminationState, since) {
			return true
		}
	}
	return false
}

func isOOMKillSince(state corev1.ContainerState, since time.Time) bool {
	oomKilled := state.Terminated != nil && state.Terminated.Reason == "OOMKilled"
	return oomKilled && !state.Terminated.FinishedAt.Time.Before(since)
}

// RunningVersion returns the etcd version that the member last ran. It is empty for a member that has never started.
func (m Member) RunningVersion() string {
	if !m.Status.IsVoter {
		return m.Status.Version
	}
	// A voter has run before, even if its status has no version.
	return cmp.Or(m.Status.Version, m.Spec.Version)
}

// Count returns how many members exist and how many of them are serving. A cluster that is scaled to zero keeps one
// dormant member. That member does not count once its Pod is gone.
func Count(members []Member) (present, serving int) {
	for _, member := range members {
		stopped := member.Spec.Dormant && member.Pod == nil
		if !stopped {
			present++
		}
		if member.Serving() {
			serving++
		}
	}
	return present, serving
}

// Active returns the members that a change can be rolled out to. A cluster that is scaled to zero has none until it is
// scaled back up.
func Active(cluster *etcdv1alpha2.EtcdCluster, members []Member) []Member {
	if Replicas(cluster.Spec) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Spec.Dormant })
}

// StaleTarget describes how status.observed, from which the operator creates new members, differs from the spec.
// It returns an empty string if the operator has adopted the spec.
func StaleTarget(cluster *etcdv1alpha2.EtcdCluster) string {
	target := cluster.Status.Observed
	if target == nil {
		return ""
	}

	spec := cluster.Spec
	var stale []string
	if target.Version != spec.Version {
		stale = append(stale, "version "+target.Version)
	}
	if int(target.Replicas) != Replicas(spec) {
		stale = append(stale, fmt.Sprintf("replicas %d", target.Replicas))
	}
	if target.Storage.Size.Cmp(spec.Storage.Size) != 0 {
		stale = append(stale, "storage.size "+target.Storage.Size.String())
	}
	if !SameResources(target.Resources, spec.Resources) {
		stale = append(stale, "the previous resources")
	}
	if !SameOptions(target.Options, spec.Options) {
		stale = append(stale, "the previous options")
	}
	if !SamePlacement(target, spec) {
		stale = append(stale, "the previous placement")
	}

	if len(stale) == 0 {
		return ""
	}
	return fmt.Sprintf("The operator still creates members from status.observed, with %s. "+
		"It adopts the spec when all members are ready, or at status.progressDeadline", strings.Join(stale, ", "))
}

// SamePlacement reports whether the operator's target has the affinity and the topology spread of a spec.
func SamePlacement(target *etcdv1alpha2.ObservedSpec, spec etcdv1alpha2.EtcdClusterSpec) bool {
	sameAffinity := equality.Semantic.DeepEqual(target.Affinity, spec.Affinity)
	sameSpread := equality.Semantic.DeepEqual(target.TopologySpreadConstraints, spec.TopologySpreadConstraints)
	return sameAffinity && sameSpread
}
