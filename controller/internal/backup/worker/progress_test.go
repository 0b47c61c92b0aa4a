package worker

import (
	"context"
	"encoding/gob"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// fakeDownload reads 100 bytes a second.
type fakeDownload struct{ Seconds int64 }

func (t fakeDownload) run(ctx context.Context, _ *session, result *Result) error {
	m := newMeter(100 * t.Seconds)
	for range t.Seconds {
		time.Sleep(time.Second)
		m.add(ctx, 100)
	}
	result.Sums.Size = m.read
	return nil
}

func TestOnlyALongDownloadReportsItsProgress(t *testing.T) {
	gob.Register(fakeDownload{})
	synctest.Test(t, func(t *testing.T) {
		folder, err := scratch.New(t.TempDir(), 0, 1)
		require.NoError(t, err)
		w, err := NewQueue(Options{Local: Environment{Scratch: folder}}).Acquire(t.Context(), Restore{}, Needs{})
		require.NoError(t, err)
		defer func() { require.NoError(t, w.Close()) }()
		var reports []string
		ctx := OnProgress(t.Context(), func(progress string) { reports = append(reports, progress) })

		_, err = w.Do(ctx, fakeDownload{Seconds: 2})
		require.NoError(t, err)
		require.Empty(t, reports)

		result, err := w.Do(ctx, fakeDownload{Seconds: 7})
		require.NoError(t, err)
		require.EqualValues(t, 700, result.Sums.Size)
		require.Equal(t, []string{"read 300 B of 700 B", "read 600 B of 700 B", "read 700 B of 700 B"}, reports)
	})
}
