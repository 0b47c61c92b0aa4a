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
	const MiB = 1 << 20
	const GiB = 1 << 30
	cases := []struct {
		name       string
		volume     int64
		largestMiB int64
	}{
		{name: "4 GiB", volume: 4 * GiB, largestMiB: 1968},
		{name: "10 GiB", volume: 10 * GiB, largestMiB: 4982},
		{name: "20 GiB", volume: 20 * GiB, largestMiB: 9985},
	}
	file := filepath.Join(t.TempDir(), "snapshot.db")
	require.NoError(t, os.WriteFile(file, nil, 0o600))

	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			capacity := strconv.FormatInt(c.volume, 10)
			require.NoError(t, os.Truncate(file, c.largestMiB*MiB))
			require.NoError(t, checkFreeSpace(file, capacity))

			onePercentMore := c.largestMiB + c.largestMiB/100
			require.NoError(t, os.Truncate(file, onePercentMore*MiB))
			require.ErrorContains(t, checkFreeSpace(file, capacity), "not enough space")
		})
	}
	require.NoError(t, checkFreeSpace(file, ""))
}
