package checkpoint

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAStoredCheckpointNamesItsControlPlanesAndTheirParts(t *testing.T) {
	const stored = `{"onlyOverrides":true,"findings":{"users":{"a/prod":"1"},"reviewWarnings":[{"code":"PartOnly","text":"a part"}]}}`
	var cp Checkpoint
	require.NoError(t, json.Unmarshal([]byte(stored), &cp))
	require.True(t, cp.OnlyOverrides)
	require.Equal(t, map[string]string{"a/prod": "1"}, cp.Findings.Users)
	require.True(t, cp.Findings.HasWarning(CodePartOnly))
}

func TestAStoredCheckpointNamesThePrefixesThatHadNoWholeControlPlane(t *testing.T) {
	var cp Checkpoint
	require.NoError(t, json.Unmarshal([]byte(`{"findings":{"scope":{"newlyWhole":["/a_prod/"]}}}`), &cp))
	require.Equal(t, []string{"/a_prod/"}, cp.Findings.Scope.NewlyWhole)
}

func TestAStoredCheckpointKeepsTheOverridesThatItsBackupRecords(t *testing.T) {
	var cp Checkpoint
	require.NoError(t, json.Unmarshal([]byte(`{"origin":{"controlPlanes":[{"name":"a/prod","overrides":{"/pods":"fast"}}]}}`), &cp))
	require.Equal(t, map[string]string{"/pods": "fast"}, cp.Origin.ControlPlanes[0].Overrides)
}
