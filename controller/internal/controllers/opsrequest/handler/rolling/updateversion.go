package rolling

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// UpdateVersion rolls out spec.version.
var UpdateVersion = handler.Handler{
	Desired:      func(spec etcdv1alpha2.EtcdClusterSpec) string { return "spec.version " + spec.Version },
	Admit:        admitVersion,
	Current:      runsDesiredVersion,
	CopyValues:   func(to, from *handler.Values) { to.Version = from.Version },
	Irreversible: func(h *handler.Context, previous handler.Values) string { return whyTooOld(h, previous.Version) },
	Overruled:    revertedTooLate,
}

func admitVersion(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	if refusal := h.CheckVersion(); refusal != nil {
		return refusal, nil
	}
	return checkIsolation(ctx, h)
}

// checkIsolation refuses a version that cannot keep control planes apart, if authentication is on.
func checkIsolation(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	needed := fixForNewFlaw(h)
	voter := slices.IndexFunc(h.Members, func(m *handler.Member) bool { return m.Answer.HasLeader && !m.Answer.Learner })
	// The upgrade of an etcd without a leader, which cannot be asked, may be reverted.
	if needed == "" || voter < 0 {
		return nil, nil
	}
	if hasPassword := members.RootSecret(h.RawCluster.Object) != ""; hasPassword {
		return nil, nil // The controller did not enable this authentication.
	}

	enabled := false
	err := h.Maintain(ctx, h.Members[voter], func(ctx context.Context, maintenance etcd.Maintenance) (err error) {
		enabled, err = maintenance.AuthEnabled(ctx)
		return err
	})
	if err != nil || !enabled {
		return nil, err
	}
	return handler.Refuse(opsv1alpha1.ReasonVersionPath,
		"spec.version is %s, which cannot keep apart the control planes that authentication now isolates. "+
			"%s", h.Cluster.Spec.Version, remedies.SetVersionFor(h.SpecOwner(), needed+" or later")), nil
}

// fixForNewFlaw returns the release to use instead of spec.version, if that has a flaw of its authorization that no
// member has. So an unfinished upgrade may be reverted.
func fixForNewFlaw(h *handler.Context) string {
	for _, fixFor := range []func(string) string{rolloutdiff.SecurityFixFor, rolloutdiff.BypassFixFor} {
		hasFlaw := func(m *handler.Member) bool { return fixFor(m.Answer.Version) != "" }
		if fix := fixFor(h.Cluster.Spec.Version); fix != "" && !slices.ContainsFunc(h.Members, hasFlaw) {
			return fix
		}
	}
	return ""
}

func runsDesiredVersion(h *handler.Context, m *handler.Member) bool {
	desired := h.Cluster.Spec.Version
	return m.Spec.Version == desired && m.Answer.Version == desired
}

// revertedTooLate explains that a user has set spec.version back to a version that can no longer start.
func revertedTooLate(h *handler.Context) string {
	why := whyTooOld(h, h.Cluster.Spec.Version)
	if why == "" {
		return ""
	}
	return "spec.version was reverted, but " + why + ". Set it to the new version again"
}

// whyTooOld explains why a version can no longer start on the members' data. It returns an empty string if the version
// can still start. etcd upgrades the data once all members have run a newer minor version, however briefly.
func whyTooOld(h *handler.Context, version string) string {
	if len(h.Members) == 0 {
		return ""
	}
	for _, m := range h.Members {
		if upgraded := handler.NewerMinor(lastStartedVersion(m), version); !upgraded {
			return ""
		}
	}
	return fmt.Sprintf("every member has started a newer minor version, so etcd may have upgraded the data, "+
		"and %s would not start", version)
}

// lastStartedVersion returns the newest version that the member may have run. A member that responds reports its
// version. For any other member, the version in its spec is assumed. But if its current Pod has never started, the
// version in its status applies.
func lastStartedVersion(m *handler.Member) string {
	podNeverStarted := m.Pod != nil && !slices.ContainsFunc(m.Pod.Status.ContainerStatuses, hasStarted)
	if podNeverStarted {
		return cmp.Or(m.Answer.Version, m.Status.Version)
	}
	return cmp.Or(m.Answer.Version, m.Spec.Version)
}

func hasStarted(container corev1.ContainerStatus) bool {
	ranBefore := container.RestartCount > 0 || container.LastTerminationState.Terminated != nil
	return container.State.Waiting == nil || ranBefore
}
