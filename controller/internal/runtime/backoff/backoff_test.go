package backoff

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDelayDoublesUpToTheLimit(t *testing.T) {
	delays := map[int]time.Duration{0: time.Second, 1: 2 * time.Second, 5: 32 * time.Second, 6: time.Minute, 999: time.Minute}
	for failures, want := range delays {
		require.Equal(t, want, Delay(time.Second, time.Minute, failures), "after %d failures", failures)
	}
}

func TestSleepEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	require.True(t, Sleep(ctx, time.Millisecond))
	cancel()
	require.False(t, Sleep(ctx, time.Hour))
}
