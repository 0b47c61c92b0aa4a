package artifact

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func oneSlot(t *testing.T, limit int64) *scratch.Folder {
	t.Helper()
	s, err := scratch.New(t.TempDir(), limit, 1)
	require.NoError(t, err)
	return s
}

// fetchIn runs the download step of a restore: it acquires a slot, fetches, and releases the slot.
func fetchIn(ctx context.Context, s *scratch.Folder, from store.Reader, content []byte) error {
	w, err := s.Open(ctx, int64(len(content)))
	if err != nil {
		return err
	}
	defer func() { _ = w.Close() }()
	_, err = Fetch(ctx, from, key, recordOf(content), w)
	return err
}

// An upload keeps its files but no slot. A workspace that does not fit next to them waits, and smaller ones go first.
func TestKeepReleasesTheSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 10_000
		content := snapshots.Retrail(storetest.Noise(4096))
		m := storetest.NewMemory()
		put(t, m, content)
		s := oneSlot(t, limit)
		uploading, err := s.Open(t.Context(), limit)
		require.NoError(t, err)
		file, err := Fetch(t.Context(), m, key, recordOf(content), uploading)
		require.NoError(t, err)
		uploading.Keep()

		var waits []bool
		large := make(chan *scratch.Workspace)
		go func() {
			w, err := s.Open(scratch.OnWaiting(t.Context(), func(waiting bool) { waits = append(waits, waiting) }), limit)
			assert.NoError(t, err)
			large <- w
		}()
		synctest.Wait()
		require.Equal(t, []bool{true}, waits)
		require.NoError(t, fetchIn(t.Context(), s, m, content), "this one fits")
		require.Equal(t, content, snapshots.ReadFile(t, file.Path))
		require.NoError(t, uploading.Close())
		require.NoError(t, (<-large).Close())
		require.False(t, waits[len(waits)-1])
	})
}
