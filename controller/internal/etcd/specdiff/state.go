package specdiff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
)

// Replicas returns the number of members that a spec asks for.
func Replicas(spec etcdv1alpha2.EtcdClusterSpec) int {
	return int(ptr.Deref(spec.Replicas, int32(etcdv1alpha2.DefaultReplicas)))
}

// Serving reports whether the member is a ready voter. The Pod is checked too, because the member's status lags behind it.
func (m Member) Serving() bool {
	return m.Status.IsVoter && meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady) &&
		m.DeletionTimestamp.IsZero() && m.Pod != nil && m.Pod.DeletionTimestamp.IsZero() && !pods.Ended(m.Pod)
}

// RunningVersion returns the etcd version that the member last ran. It is empty for a member that has never started.
func (m Member) RunningVersion() string {
	if !m.Status.IsVoter {
		return m.Status.Version
	}
	return cmp.Or(m.Status.Version, m.Spec.Version)
}

// Count returns how many members exist and how many of them are serving. The dormant member of a cluster that is scaled to zero is not
// counted once its Pod is gone.
func Count(members []Member) (present, serving int) {
	for _, m := range members {
		if !m.Spec.Dormant || m.Pod != nil {
			present++
		}
		if m.Serving() {
			serving++
		}
	}
	return present, serving
}

// Active returns the members that a change can be rolled out to. A cluster that is scaled to zero has none until it is scaled back up.
func Active(cluster *etcdv1alpha2.EtcdCluster, members []Member) []Member {
	if Replicas(cluster.Spec) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Spec.Dormant })
}

// StaleTarget describes how status.observed, from which the operator creates new members, differs from the spec.
// It returns an empty string if the operator has adopted the spec.
func StaleTarget(cluster *etcdv1alpha2.EtcdCluster) string {
	spec, target := cluster.Spec, cluster.Status.Observed
	if target == nil {
		return ""
	}
	var stale []string
	for _, field := range []struct {
		same bool
		text string
	}{
		{target.Version == spec.Version, "version " + target.Version},
		{int(target.Replicas) == Replicas(spec), fmt.Sprintf("replicas %d", target.Replicas)},
		{target.Storage.Size.Cmp(spec.Storage.Size) == 0, "storage.size " + target.Storage.Size.String()},
		{SameResources(target.Resources, spec.Resources), "the previous resources"},
		{SameOptions(target.Options, spec.Options), "the previous options"},
	} {
		if !field.same {
			stale = append(stale, field.text)
		}
	}
	if len(stale) == 0 {
		return ""
	}
	return fmt.Sprintf("The operator still creates members from status.observed, with %s. "+
		"It adopts the spec when all members are ready, or at status.progressDeadline", strings.Join(stale, ", "))
}
