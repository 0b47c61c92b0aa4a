package artifact

import (
	"context"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// slowStore sends one byte every half second, so it never appears stalled. These tests use a fake clock.
type slowStore struct {
	*storetest.Memory
	mu      sync.Mutex
	offsets []int64 // requested so far
}

// Get implements store.Reader.
func (s *slowStore) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	s.mu.Lock()
	s.offsets = append(s.offsets, r.Offset)
	s.mu.Unlock()
	body, err := s.Memory.Get(ctx, key, r)
	if err != nil {
		return nil, err
	}
	return &slowBody{ReadCloser: body, ctx: ctx}, nil
}

type slowBody struct {
	io.ReadCloser
	ctx context.Context // of the request, as in a response's body
}

// Read implements io.Reader.
func (d *slowBody) Read(b []byte) (int, error) {
	select {
	case <-time.After(time.Second / 2):
		return d.ReadCloser.Read(b[:1])
	case <-d.ctx.Done():
		return 0, d.ctx.Err()
	}
}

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

func TestSlowDownloadYieldsItsSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		content := snapshots.Retrail(storetest.Noise(4096))
		slow, fast := &slowStore{Memory: storetest.NewMemory()}, storetest.NewMemory()
		put(t, slow.Memory, content)
		put(t, fast, content)
		s, ended := oneSlot(t, 0), make(chan error, 1)
		go func() { ended <- fetchIn(t.Context(), s, slow, content) }()
		for range 10 {
			time.Sleep(time.Minute)
			begun := time.Now()
			require.NoError(t, fetchIn(t.Context(), s, fast, content))
			require.LessOrEqual(t, time.Since(begun), 30*time.Second)
		}
		require.NoError(t, <-ended)
		require.Len(t, slow.offsets, 11, "it yields only when others are waiting")
		require.IsIncreasing(t, slow.offsets, "it resumes where it stopped")
	})
}

// Each download must discard its partial file while the other runs, and both still finish.
func TestSlowDownloadsFinishWhenOnlyOneFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		content := snapshots.Retrail(storetest.Noise(1024))
		s, ended := oneSlot(t, int64(len(content))+10), make(chan error, 2)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
		defer cancel()
		for range 2 {
			slow := &slowStore{Memory: storetest.NewMemory()}
			put(t, slow.Memory, content)
			go func() { ended <- fetchIn(ctx, s, slow, content) }()
		}
		require.NoError(t, <-ended)
		require.NoError(t, <-ended)
	})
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
