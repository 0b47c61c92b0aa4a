package main

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// An OOM kill leaves no message, so the warning has to come first.
func TestLowMemoryFailsReadiness(t *testing.T) {
	live := uint64(0)
	m := &memoryCheck{limit: 300 << 20, live: func() uint64 { return live }}
	require.NoError(t, m.check(nil))
	live = 200 << 20
	require.NoError(t, m.check(nil))
	live++
	require.ErrorContains(t, m.check(nil), "resources.limits.memory")
	require.NoError(t, (&memoryCheck{}).check(nil), "no limit is known")
	runtime.GC() // the live heap is 0 until the first collection
	require.Positive(t, liveHeap())
}
