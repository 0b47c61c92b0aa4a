package checkpoint

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// A controller wrote these samples on a real cluster. Only the namespaces and the store's address were replaced.
func TestStoredCheckpointsKeepAllFields(t *testing.T) {
	files, err := filepath.Glob("testdata/format-7/*.json")
	require.NoError(t, err)
	require.NotEmpty(t, files)

	for _, file := range files {
		stored, err := os.ReadFile(file)
		require.NoError(t, err)
		cp := &Checkpoint{}
		require.NoError(t, json.Unmarshal(stored, cp), file)

		written, err := json.Marshal(cp)
		require.NoError(t, err)
		require.JSONEq(t, string(stored), string(written), file)
	}
}
