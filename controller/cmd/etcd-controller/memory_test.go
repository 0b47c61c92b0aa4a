package main

import (
	"runtime"
	"runtime/debug"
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

func TestALargeHeapIsCollectedEarlierUnlessGOGCIsSet(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	percent := func(gogc string, live uint64) int {
		t.Setenv("GOGC", gogc)
		(&memoryCheck{limit: 300 << 20, live: func() uint64 { return live }}).tuneGC()
		return debug.SetGCPercent(100)
	}
	require.Equal(t, 100, percent("", largeHeap))
	require.Equal(t, 40, percent("", largeHeap+1))
	require.Equal(t, 100, percent("100", largeHeap+1))
}
