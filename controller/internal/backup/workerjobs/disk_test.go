package workerjobs

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAWorkerLeavesItsNodeAboveTheEvictionThreshold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, end := context.WithCancelCause(t.Context())
		var free atomic.Int64
		start := func(bytes int64) int64 {
			free.Store(bytes)
			return guardDisk(ctx, func() (int64, int64) { return 100 << 30, free.Load() }, end)
		}
		require.EqualValues(t, 10<<30, start(10<<30), "this kubelet has a lower threshold")
		require.Zero(t, start(15<<30))
		require.EqualValues(t, 15<<30-evictionMargin, start(30<<30))

		free.Store(15<<30 + evictionMargin)
		time.Sleep(time.Minute)
		require.NoError(t, ctx.Err())
		free.Add(-1) // by this worker or another
		time.Sleep(2 * diskPoll)
		require.ErrorIs(t, context.Cause(ctx), errDiskFull)
	})
}
