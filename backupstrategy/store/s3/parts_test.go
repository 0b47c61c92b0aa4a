package s3

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// S3's limits: 5 GiB per request, at least 5 MiB for every part but the last, 10,000 parts, and 5 TiB per object.
func TestPartsOfLargeObjects(t *testing.T) {
	const gib = int64(1) << 30
	for _, object := range []int64{defaultPartSize + 1, 5 * gib, 5*gib + 1, 157 * gib, 5 << 40} {
		size := partSize(object, defaultPartSize)
		require.GreaterOrEqual(t, size, int64(5<<20))
		require.LessOrEqual(t, size, 5*gib)
		require.LessOrEqual(t, (object+size-1)/size, int64(maxParts), "%d bytes in parts of %d", object, size)
	}
}
