package worker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const launchTime = 3 * time.Second

// startEarly returns a Queue in which the Job of restoreJob has been starting for a second.
func startEarly(t *testing.T, launcher *fakeLauncher) *Queue {
	t.Helper()
	launcher.delay = launchTime
	q := newTestQueue(t, 0, Options{Launcher: launcher, MaxJobs: 1})

	reconcile, endReconcile := context.WithCancel(t.Context())
	q.StartEarly(reconcile, restoreJob, large("a"))
	endReconcile()
	time.Sleep(time.Second)
	require.EqualValues(t, 1, launcher.launched.Load())
	return q
}

func TestARestoreGetsTheJobThatItStartedEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		launcher := &fakeLauncher{}
		q := startEarly(t, launcher)
		q.StartEarly(t.Context(), restoreJob, large("a"))

		w, err := q.Acquire(t.Context(), restoreJob, large("a"))
		require.NoError(t, err)
		require.False(t, w.closed)
		require.EqualValues(t, 1, launcher.launched.Load())
		require.NoError(t, w.Close())
	})
}

func TestAnEarlyJobThatIsTooSmallIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		launcher := &fakeLauncher{}
		q := startEarly(t, launcher)
		larger := large("a")
		larger.ScratchBytes *= 2

		w, err := q.Acquire(t.Context(), restoreJob, larger)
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
			q := startEarly(t, launcher)

			w, err := q.Acquire(t.Context(), restoreJob, large("a"))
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
			q := startEarly(t, launcher)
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
		q := startEarly(t, launcher)

		q.StartEarly(t.Context(), Restore{JobUID: "other"}, large("b"))
		time.Sleep(2 * launchTime)
		require.EqualValues(t, 1, launcher.launched.Load())
		require.EqualValues(t, 1, launcher.running.Load())
	})
}

func TestAnUndeleteThatInheritsItsKeysStartsNoJobEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		launcher := &fakeLauncher{}
		q := newTestQueue(t, 0, Options{Launcher: launcher})
		inheritable := &KeptExcerpt{memory: q.excerptMemory}
		q.KeepKeys(t.Context(), Restore{JobUID: "dry-run", Namespace: "a", Sharing: LeavesReads}, inheritable)
		q.Forget("dry-run")

		q.StartEarly(t.Context(), Restore{JobUID: "job", Namespace: "a", Sharing: InheritsReads}, large("a"))
		synctest.Wait()
		require.Zero(t, launcher.launched.Load())
	})
}
