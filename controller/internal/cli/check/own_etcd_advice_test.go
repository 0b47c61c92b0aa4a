package check

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
)

func TestTheVulnerableVersionOfAnOwnEtcdHasARemedy(t *testing.T) {
	i := newInstallation(t)
	i.Tenant = fleettest.NewOwnEtcd("a", "prod")
	i.Cluster.Spec.Version = "3.6.11"

	rows := slices.DeleteFunc(i.check(t), func(r result) bool { return r.Name != "Versions" })

	require.Len(t, rows, 1)
	require.Regexp(t, "Set spec.version to .* on the EtcdCluster .*"+manual.OwnEtcdSettings, rows[0].Warnings[0])
}
