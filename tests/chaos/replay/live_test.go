package replay

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// alone restores one control plane into the running etcd: that of the keys below /registry/. What others have written stays.
var alone = drama{
	name:    "alone",
	prepare: addControlPlane,
	create: func(ctx context.Context, s *scenario) error {
		_, err := s.tenant.Restore(ctx, "r", "b", map[string]any{"controlPlane": s.tenant.Namespace + "/kube"})
		return err
	},
	await: restore.await,
}

func addControlPlane(_ context.Context, s *scenario) {
	stage.ControlPlane(s.t, s.tenant, "kube", "registry")
}

// So does the restore of one control plane, which is awake at the end, whoever died while it slept.
func TestOneControlPlaneDisturbedAtEachWrite(t *testing.T) {
	replay(t, alone, 2)
	end := ends[alone.key()]
	require.Contains(t, end.keys, "/later/00000", "what is not below the prefix stays")
	require.Equal(t, "good-00000", end.keys["/registry/00000"])
}

// together restores two control planes into the running etcd, from a Backup that has both.
var together = drama{
	name: "together",
	prepare: func(ctx context.Context, s *scenario) {
		addControlPlane(ctx, s)
		stage.ControlPlane(s.t, s.tenant, "other-kube", "later")
		stage.Backup(s.t, s.tenant, "both")
		etcd := stage.Login(s.t, s.tenant)
		for _, prefix := range []string{"/registry", "/later", "/since"} {
			require.NoError(s.t, harness.Write(ctx, etcd, prefix, "worse", 7))
		}
	},
	create: func(ctx context.Context, s *scenario) error {
		_, err := s.tenant.Restore(ctx, "r", "both", map[string]any{"method": "Live"})
		return err
	},
	await: restore.await,
}

// And that of all control planes, of which one may sleep already, or still, when the controller dies.
func TestAllControlPlanesDisturbedAtEachWrite(t *testing.T) {
	replay(t, together, 1)
	end := ends[together.key()]
	require.Subset(t, end.keys, harness.Keys{"/registry/00000": "bad-00000", "/later/00000": "bad-00000", "/since/00000": "worse-00000"})
	require.NotContains(t, end.keys, "/later/00006")
	require.Subset(t, end.writes, []string{"PATCH tenantcontrolplanes/kube", "PATCH tenantcontrolplanes/other-kube"})
}
