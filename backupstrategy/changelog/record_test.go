package changelog

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestABodyHoldsLittleMoreThanItsCompressedSize(t *testing.T) {
	w := bodyWriter{frameBytes: builderFrameBytes}
	for w.compressed < FullBytes {
		record := make([]byte, 1800)
		_, _ = rand.Read(record[:400])
		w.add(record)
		require.LessOrEqual(t, cap(w.pending), max(builderFrameBytes, w.compressed/4))
	}
	held := 0
	for _, frame := range w.frames {
		held += cap(frame)
	}
	require.Less(t, held, w.compressed*9/8)
	require.Greater(t, w.frameBytes, maxFrameBytes/4, "a large body has large frames")
}
