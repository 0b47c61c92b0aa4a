package agent

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// The sizes are those of the largest snapshots that fit on real ext4 volumes.
func TestFreeSpaceCheckMatchesExt4Volumes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "snapshot.db")
	for volume, largest := range map[int64]int64{4: 1968, 10: 4982, 20: 9985} {
		capacity := strconv.FormatInt(volume<<30, 10)
		require.NoError(t, os.WriteFile(file, nil, 0o600))
		require.NoError(t, os.Truncate(file, largest<<20))
		require.NoError(t, checkFreeSpace(file, capacity), volume)
		require.NoError(t, os.Truncate(file, (largest+largest/100)<<20))
		require.ErrorContains(t, checkFreeSpace(file, capacity), "not enough space", volume)
	}
	require.NoError(t, checkFreeSpace(file, ""))
}
