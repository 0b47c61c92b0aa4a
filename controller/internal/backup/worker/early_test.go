package worker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const launchTime = 3 * time.Second

// startEarly returns a Queue in which a restore's Job has been starting for a second, and that restore's context.
func startEarly(t *testing.T, launcher *fakeLauncher) (*Queue, context.Context) {
	t.Helper()
	launcher.delay = launchTime
	q := newTestQueue(t, 0, Options{Launcher: launcher, MaxJobs: 1})

	reconcile, endReconcile := context.WithCancel(t.Context())
	q.StartEarly(ForRestore(reconcile, "uid"), large("a"))
	endReconcile()
	time.Sleep(time.Second)
	require.EqualValues(t, 1, launcher.launched.Load())
	return q, ForRestore(t.Context(), "uid")
}

func TestARestoreGetsTheJobThatItStartedEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		launcher := &fakeLauncher{}
		q, ctx := startEarly(t, launcher)
		q.StartEarly(ctx, large("a"))

		w, err := q.Acquire(ctx, large("a"))
		require.NoError(t, err)
		require.False(t, w.closed)
		require.EqualValues(t, 1, launcher.launched.Load())
		require.NoError(t, w.Close())
	})
}

func TestAnEarlyJobThatIsTooSmallIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		launcher := &fakeLauncher{}
		q, ctx := startEarly(t, launcher)
		larger := large("a")
		larger.ScratchBytes *= 2

		w, err := q.Acquire(ctx, larger)
		require.NoError(t, err)
		require.Equal(t, larger, w.needs)
		require.EqualValues(t, 1, launcher.running.Load())
		require.NoError(t, w.Close())
	})
}

func TestAFailedEarlyStartIsRepeatedOnlyIfCapacityWasShort(t *testing.T) {
	for launches, failure := range map[int]error{1: errNoNode, 2: &CapacityError{Err: errNoNode}} {
		synctest.Test(t, func(t *testing.T) {
			launcher := &fakeLauncher{err: failure}
			q, ctx := startEarly(t, launcher)

			w, err := q.Acquire(ctx, large("a"))
			require.NoError(t, err)
			require.True(t, w.InController())
			require.EqualValues(t, launches, launcher.launched.Load())
			require.NoError(t, w.Close())
		})
	}
}

func TestAnUnusedEarlyJobEndsWithItsRestore(t *testing.T) {
	for _, waited := range []time.Duration{0, launchTime} {
		synctest.Test(t, func(t *testing.T) {
			launcher := &fakeLauncher{}
			q, _ := startEarly(t, launcher)
			time.Sleep(waited)

			q.Forget("uid")
			time.Sleep(launchTime)
			require.Zero(t, launcher.running.Load())
			require.Empty(t, q.jobs.running)
		})
	}
}

func TestAnEarlyStartUsesOnlyAFreeSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		launcher := &fakeLauncher{}
		q, _ := startEarly(t, launcher)

		q.StartEarly(ForRestore(t.Context(), "other"), large("b"))
		time.Sleep(2 * launchTime)
		require.EqualValues(t, 1, launcher.launched.Load())
		require.EqualValues(t, 1, launcher.running.Load())
	})
}

func TestAnUndeleteThatInheritsItsKeysStartsNoJobEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		launcher := &fakeLauncher{}
		q := newTestQueue(t, 0, Options{Launcher: launcher})
		const dryRun = true
		inheritable := &keptExcerpt{memory: q.excerptMemory}
		q.KeepKeys(ForUndelete(ForRestore(t.Context(), "dry-run"), "a", dryRun), inheritable)
		q.Forget("dry-run")

		q.StartEarly(ForUndelete(ForRestore(t.Context(), "job"), "a", !dryRun), large("a"))
		synctest.Wait()
		require.Zero(t, launcher.launched.Load())
	})
}
