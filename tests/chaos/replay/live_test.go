package replay

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// liveOne restores one control plane, with the prefix /registry/, into the running etcd. Other keys are kept.
var liveOne = scenario{
	name:      "live-one",
	adminRole: true,
	prepare:   addControlPlane,
	create: func(ctx context.Context, s *session) error {
		_, err := s.tenant.Restore(ctx, "r", "b", map[string]any{"controlPlane": s.tenant.Namespace + "/kube"})
		return err
	},
	await: restore.await,
}

func addControlPlane(_ context.Context, s *session) {
	stage.ControlPlane(s.t, s.tenant, "kube", "registry")
}

// The control plane is scaled back up, even if the controller dies while it is scaled to zero.
func TestOneControlPlaneDisturbedAtEachWrite(t *testing.T) {
	end := acquire(t).replay(t, liveOne, 2)
	require.Contains(t, end.keys, "/later/00000", "keys outside the prefix must be kept")
	require.Equal(t, "good-00000", end.keys["/registry/00000"])
	require.NotContains(t, end.writes, "POST etcdsnapshots", "the safety snapshot has only the control plane")
}

// liveAll restores two control planes into the running etcd, from a Backup that has both.
var liveAll = scenario{
	name: "live-all",
	prepare: func(ctx context.Context, s *session) {
		addControlPlane(ctx, s)
		stage.ControlPlane(s.t, s.tenant, "other-kube", "later")
		stage.AwaitIsolation(s.t, s.tenant, protectionv1alpha1.AuthenticationOn, "")
		stage.Backup(s.t, s.tenant, "both")
		etcd := stage.Login(s.t, s.tenant)
		for _, prefix := range []string{"/registry", "/later", "/since"} {
			require.NoError(s.t, harness.Write(ctx, etcd, prefix, "worse", 7))
		}
	},
	create: func(ctx context.Context, s *session) error {
		_, err := s.tenant.Restore(ctx, "r", "both", map[string]any{"method": "Live"})
		return err
	},
	await: restore.await,
}

// The controller may die while only one of the control planes is scaled to zero.
func TestAllControlPlanesDisturbedAtEachWrite(t *testing.T) {
	end := acquire(t).replay(t, liveAll, 1)
	require.Subset(t, end.keys, harness.Keys{"/registry/00000": "bad-00000", "/later/00000": "bad-00000", "/since/00000": "worse-00000"})
	require.NotContains(t, end.keys, "/later/00006")
	require.Subset(t, end.writes, []string{"PATCH tenantcontrolplanes/kube", "PATCH tenantcontrolplanes/other-kube"})
	require.Subset(t, end.writes, []string{"PATCH deployments/kube/scale", "PATCH deployments/other-kube/scale"})
}
