package checkpoint

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Format 17 has added these fields. Do not update the literal.
func TestStoredFindingsAboutNeighborsAreRead(t *testing.T) {
	const stored = `{"allowNodeRemoval": true, "findings": {
		"deletedUIDs": ["7"],
		"notWholeRoots": ["starting"],
		"machineNodes": ["prod/worker"],
		"unowned": [{"name": "acme/gone", "prefix": "/gone/"}],
		"emptied": {"count": 1, "names": ["acme/dev"]}
	}, "origin": {"controlPlanes": [{"name": "acme/starting", "schema": "starting", "notWhole": true}]}}`
	decoder := json.NewDecoder(strings.NewReader(stored))
	decoder.DisallowUnknownFields()
	cp := &Checkpoint{}
	require.NoError(t, decoder.Decode(cp))

	require.True(t, cp.AllowNodeRemoval)
	require.True(t, cp.Origin.ControlPlanes[0].NotWhole)
	require.Equal(t, []string{"7"}, cp.Findings.DeletedUIDs)
	require.Equal(t, []string{"starting"}, cp.Findings.NotWholeRoots)
	require.Equal(t, []string{"prod/worker"}, cp.Findings.MachineNodes)
	require.Equal(t, "/gone/ (acme/gone)", cp.Findings.Unowned[0].String())
	require.Equal(t, []string{"acme/dev"}, cp.Findings.Emptied.Names)
}
