package workerjobs

import (
	"context"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// testFullNodesFallBack has one node, whose fake disk is just above the eviction threshold.
func testFullNodesFallBack(t *testing.T, f *fixture) {
	const capacity = 100 << 30
	fakeDisk := func() (int64, int64) { return capacity, capacity/100*15 + evictionMargin/2 }
	spare := diskGuard{read: fakeDisk}.start(t.Context())
	require.Zero(t, spare)

	l := f.begin(t)
	<-l.runOn("full", spare)
	replaced := func() bool {
		jobs := f.jobs()
		return len(jobs) == 1 && jobs[0].UID != l.job.UID
	}
	require.Eventually(t, replaced, patience, tick)
	l.job = &f.jobs()[0]
	l.createPod()
	l.report(unschedulable)
	l.requireWaiting()
	f.ahead.Add(int64(pendingLimit))
	launchErr := l.wait()
	require.ErrorContains(t, launchErr, "has only 0 MiB of disk space to spare")

	folder, err := scratch.New(t.TempDir(), 0, math.MaxInt)
	require.NoError(t, err)
	queue := worker.NewQueue(worker.Options{
		Local:    worker.Environment{Scratch: folder},
		Launcher: fakeFailingLauncher{err: launchErr},
	})
	verification := worker.Needs{SnapshotBytes: worker.DefaultSmallBytes + 1, ScratchBytes: 1}
	inController := func(_ context.Context, w *worker.Worker) error {
		require.True(t, w.InController())
		return nil
	}
	queue.SpareBytes = diskReader(fakeDisk).spareBytes
	require.ErrorIs(t, queue.Background(t.Context(), "a", verification, inController), launchErr)

	queue.SpareBytes = diskReader(func() (int64, int64) { return capacity, capacity / 2 }).spareBytes
	require.NoError(t, queue.Background(t.Context(), "a", verification, inController))
}

// fakeFailingLauncher repeats the error of a real launch.
type fakeFailingLauncher struct{ err error }

func (fakeFailingLauncher) Check(worker.Needs) error { return nil }

func (l fakeFailingLauncher) Launch(context.Context, worker.Needs) (worker.Process, error) {
	return nil, l.err
}
