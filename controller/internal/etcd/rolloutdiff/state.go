package rolloutdiff

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Replicas returns the number of members that a spec asks for.
func Replicas(spec etcdv1alpha2.EtcdClusterSpec) int {
	return int(ptr.Deref(spec.Replicas, int32(etcdv1alpha2.DefaultReplicas)))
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

// SamePlacement reports whether the operator's target has the placement of a spec.
func SamePlacement(target *etcdv1alpha2.ObservedSpec, spec etcdv1alpha2.EtcdClusterSpec) bool {
	return equality.Semantic.DeepEqual(target.Placement, spec.Placement)
}
