// Package updateversion is the operation that brings spec.version to the members.
package updateversion

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// Operation starts members with another version of etcd.
var Operation = handler.Handler{
	Wish: func(spec etcdv1alpha2.EtcdClusterSpec) string { return "spec.version " + spec.Version },
	Current: func(w *handler.Context, m *handler.Member) bool {
		return m.Spec.Version == w.Cluster.Spec.Version && m.Answer.Version == w.Cluster.Spec.Version
	},
	Bring: func(to, from *handler.Values) { to.Version = from.Version },
	Admit: func(_ context.Context, w *handler.Context) (*handler.Refusal, error) {
		return w.VersionRefused(), nil
	},
	Irreversible: func(w *handler.Context, former handler.Values) string { return upgraded(w, former.Version) },
	Overruled: func(w *handler.Context) string {
		if why := upgraded(w, w.Cluster.Spec.Version); why != "" {
			return "spec.version was set back, but " + why + ". Set it to the new version again"
		}
		return ""
	},
}

// upgraded explains why an earlier minor version can no longer start on the members' data. It is empty while it can.
// etcd upgrades the data once all members have run the new minor version, however briefly.
func upgraded(w *handler.Context, earlier string) string {
	holdsBack := func(m *handler.Member) bool { return !newerMinor(lastStarted(m), earlier) }
	if len(w.Members) == 0 || slices.ContainsFunc(w.Members, holdsBack) {
		return ""
	}
	return fmt.Sprintf("every member has started a newer minor version, so etcd may have upgraded the data, and %s would not start", earlier)
}

// lastStarted returns the newest version that the member may have run. In doubt, that is the version in its spec.
func lastStarted(m *handler.Member) string {
	if m.Pod != nil && !slices.ContainsFunc(m.Pod.Status.ContainerStatuses, hasStarted) {
		return cmp.Or(m.Answer.Version, m.Status.Version)
	}
	return cmp.Or(m.Answer.Version, m.Spec.Version)
}

func hasStarted(c corev1.ContainerStatus) bool {
	return c.State.Waiting == nil || c.RestartCount > 0 || c.LastTerminationState.Terminated != nil
}

func newerMinor(a, b string) bool {
	va, errA := version.ParseMajorMinor(a)
	vb, errB := version.ParseMajorMinor(b)
	return errA == nil && errB == nil && va.GreaterThan(vb)
}
