package worker

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

func TestATaskThatGetsNoJobRunsInTheControllerIfItFits(t *testing.T) {
	restore := func(ctx context.Context, q *Queue, needs Needs) error {
		w, err := q.Acquire(ctx, restoreJob, needs)
		if err != nil {
			return err
		}
		return w.Close()
	}
	for name, run := range map[string]func(context.Context, *Queue, Needs) error{
		"a restore": restore,
		"a restore during downtime": func(ctx context.Context, q *Queue, needs Needs) error {
			needs.DuringDowntime = true
			return restore(ctx, q, needs)
		},
		"a probe": func(ctx context.Context, q *Queue, needs Needs) error { return q.Probe(ctx, needs) },
		"a background task": func(ctx context.Context, q *Queue, needs Needs) error {
			return q.Background(ctx, "a", needs, func(context.Context, *Worker) error { return nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			launcher := &fakeLauncher{err: &CapacityError{Err: errNoNode}}
			q := newTestQueue(t, 150, Options{Launcher: launcher, SmallBytes: -1})
			require.NoError(t, run(t.Context(), q, Needs{Namespace: "a", ScratchBytes: 150}))
			require.ErrorIs(t, run(t.Context(), q, Needs{Namespace: "a", ScratchBytes: 151}), errNoNode)
			require.Empty(t, q.large.running)
		})
	}
}

func TestATaskThatOutgrowsTheControllerReportsTheMissingJob(t *testing.T) {
	launcher := &fakeLauncher{err: errNoNode}
	q := newTestQueue(t, 150, Options{Launcher: launcher})
	ctx := t.Context()
	w, err := q.Acquire(ctx, restoreJob, large("a"))
	require.NoError(t, err)
	_, err = w.Do(ctx, Download{Reserve: 151})
	require.ErrorIs(t, err, errNoNode)
	require.Equal(t, fault.Transient, fault.ClassOf(err))
	require.True(t, w.closed, "the restore must not keep this worker")

	launcher.err = nil
	w, err = q.Acquire(ctx, restoreJob, large("a"))
	require.NoError(t, err)
	require.False(t, w.InController())
	require.NoError(t, w.Close())
}

func TestARestoreThatMayOutgrowTheControllerWaitsForAJobUnlessClientsAreStopped(t *testing.T) {
	q := newTestQueue(t, 150, Options{Launcher: &fakeLauncher{err: errNoNode}})
	needs := large("a")
	needs.ExtraScratchBytes = 51
	_, err := q.Acquire(t.Context(), Restore{}, needs)
	require.ErrorIs(t, err, errNoNode)

	needs.DuringDowntime = true
	w, err := q.Acquire(t.Context(), Restore{}, needs)
	require.NoError(t, err)
	require.NoError(t, w.Close())
}

func TestOnlySmallTasksFallBackOnANodeThatIsCloseToEvictions(t *testing.T) {
	fakeFullDisk := func() int64 { return 99 }
	q := newTestQueue(t, 150, Options{Launcher: &fakeLauncher{err: errNoNode}, SmallBytes: -1, SpareBytes: fakeFullDisk})
	doNothing := func(context.Context, *Worker) error { return nil }
	needs := large("a")
	require.ErrorIs(t, q.Background(t.Context(), "a", needs, doNothing), errNoNode)
	require.Empty(t, q.large.running)

	needs.SnapshotBytes = DefaultSmallBytes
	require.NoError(t, q.Background(t.Context(), "a", needs, doNothing))
}

func TestOnlyRestoresAreLaunchedInTheForeground(t *testing.T) {
	q := newTestQueue(t, 0, Options{Launcher: fakeRecordingLauncher{}})
	launched := q.Launcher.(fakeRecordingLauncher)

	w, err := q.Acquire(t.Context(), Restore{}, large("restore"))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	doNothing := func(context.Context, *Worker) error { return nil }
	require.NoError(t, q.Background(t.Context(), "a", large("task"), doNothing))

	require.False(t, launched["restore"].Background)
	require.True(t, launched["task"].Background)
}

// fakeRecordingLauncher has the needs of each launch, by namespace.
type fakeRecordingLauncher map[string]Needs

func (fakeRecordingLauncher) Check(Needs) error { return nil }

func (l fakeRecordingLauncher) Launch(_ context.Context, needs Needs) (Process, error) {
	l[needs.Namespace] = needs
	return silentProcess{close: func() {}}, nil
}
