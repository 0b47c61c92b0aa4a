package artifact

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUsableBytesStaysJustBelowWhatExt4Leaves(t *testing.T) {
	// These MiB are available to a user other than root, after mkfs.ext4 with its defaults.
	for size, available := range map[int64]int64{
		128: 105, 256: 213, 511: 439, 512: 451, 1024: 906, 2048: 1827, 3072: 2781, 4096: 3730, 8192: 7537,
		16384: 15119, 65536: 60650,
	} {
		usable := UsableBytes(size<<20) >> 20
		require.LessOrEqual(t, usable, available, "%d MiB", size)
		require.InEpsilon(t, available, usable, 0.1, "%d MiB", size)
	}
}

func TestVolumeForReturnsTheSmallestVolume(t *testing.T) {
	for needed := int64(1); needed < 1<<50; needed += needed/3 + 1 {
		volume := VolumeFor(needed)
		require.GreaterOrEqual(t, UsableBytes(volume), needed)
		require.Less(t, UsableBytes(volume-1), needed)
	}
}
