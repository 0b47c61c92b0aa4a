package workerjobs

import (
	"context"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

func TestAWorkerLeavesItsNodeAboveTheEvictionThreshold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, end := context.WithCancelCause(t.Context())
		var free atomic.Int64
		start := func(bytes int64) int64 {
			free.Store(bytes)
			return diskGuard{read: func() (int64, int64) { return 100 << 30, free.Load() }, end: end}.start(ctx)
		}
		require.EqualValues(t, 5<<30-evictionMargin, start(5<<30), "this kubelet has a lower threshold")
		require.EqualValues(t, 2<<30-evictionMargin, start(12<<30))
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

func TestALackOfSpaceIsFinalOnlyAtTheWorkersOwnLimit(t *testing.T) {
	for free, want := range map[int64]error{31: errDiskFull, 32: nil} {
		var ended error
		guard := diskGuard{read: func() (int64, int64) { return 100, free }, limit: 32, end: func(err error) { ended = err }}
		guard.taskFailed(scratch.Failed(syscall.EIO))
		require.NoError(t, ended)
		guard.taskFailed(scratch.Failed(syscall.ENOSPC))
		require.Equal(t, want, ended)
	}
}
