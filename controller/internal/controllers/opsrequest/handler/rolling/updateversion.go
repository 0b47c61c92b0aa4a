package rolling

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// UpdateVersion rolls out spec.version.
var UpdateVersion = handler.Handler{
	Desired: func(spec etcdv1alpha2.EtcdClusterSpec) string { return "spec.version " + spec.Version },
	Current: func(h *handler.Context, m *handler.Member) bool {
		return m.Spec.Version == h.Cluster.Spec.Version && m.Answer.Version == h.Cluster.Spec.Version
	},
	CopyValues:   func(to, from *handler.Values) { to.Version = from.Version },
	Admit:        func(_ context.Context, h *handler.Context) (*handler.Refusal, error) { return h.CheckVersion(), nil },
	Irreversible: func(h *handler.Context, previous handler.Values) string { return upgraded(h, previous.Version) },
	Overruled: func(h *handler.Context) string {
		if why := upgraded(h, h.Cluster.Spec.Version); why != "" {
			return "spec.version was reverted, but " + why + ". Set it to the new version again"
		}
		return ""
	},
}

// upgraded explains why an earlier minor version can no longer start on the members' data. It is empty while it can.
// etcd upgrades the data once all members have run the new minor version, however briefly.
func upgraded(h *handler.Context, earlier string) string {
	holdsBack := func(m *handler.Member) bool { return !handler.NewerMinor(lastStarted(m), earlier) }
	if len(h.Members) == 0 || slices.ContainsFunc(h.Members, holdsBack) {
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
