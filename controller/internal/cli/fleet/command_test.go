package fleet_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/cli-runtime/pkg/genericclioptions"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
)

func TestSuggestedCommandsCannotReachANamesake(t *testing.T) {
	a := fleettest.NewTenant("a")
	other := a.Cluster.DeepCopy()
	other.Name = "other"
	a.Others = append(a.Others, other)
	source := fleettest.Source(fleettest.Builder(a, fleettest.NewTenant("b")).Build())
	source.Hints = hint.NewScope(&genericclioptions.ConfigFlags{Context: new("staging")}, "")
	etcds, err := source.Load(t.Context(), "", &command.Omissions{})
	require.NoError(t, err)
	var commands []string
	for _, e := range etcds {
		commands = append(commands, e.CommandOn("backups"))
	}
	require.ElementsMatch(t, []string{
		"kubectl cozy-etcd backups --etcd=etcd -n a --context staging",
		"kubectl cozy-etcd backups --etcd=other -n a --context staging",
		"kubectl cozy-etcd backups -n b --context staging",
	}, commands)
}
