package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moves"
)

func TestKeysLeftBehindArePrintedWithTheWayToDeleteThem(t *testing.T) {
	r := reportWith(t, fleettest.NewTenant("a"))
	require.NotContains(t, printed(r), "LEFT BEHIND")

	r.LeftBehind = []moves.Leftover{{Prefix: "/prod/", Keys: 258, ControlPlane: "acme/prod", RunsOn: "b/etcd"}}
	require.Regexp(t, `LEFT BEHIND.*\n/prod/ +258 +acme/prod +b/etcd\n.*customers.md#delete-the-keys`, printed(r))
}
