// Package storetest provides the contract tests for store adapters, and an in-memory store.
package storetest

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Run tests an adapter against the contract. Nothing may exist under "storetest/". The argument large is a size in
// bytes that the adapter uploads in several parts.
func Run(t *testing.T, s store.Store, large int64) {
	t.Run("round trip", func(t *testing.T) { roundTrip(t, s, large) })
	t.Run("absent", func(t *testing.T) { absent(t, s) })
	t.Run("ranges", func(t *testing.T) { ranges(t, s) })
	t.Run("another version", func(t *testing.T) { anotherVersion(t, s) })
	t.Run("keys are taken literally", func(t *testing.T) { literalKeys(t, s) })
	t.Run("an unreadable body stores nothing", func(t *testing.T) { brokenBody(t, s, large) })
	t.Run("lists", func(t *testing.T) { lists(t, s) })
	t.Run("a cancelled context", func(t *testing.T) { cancelled(t, s) })
}

// Noise returns reproducible, incompressible content.
func Noise(size int64) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size % 256)}).Read(b) //nolint:gosec // a seed
	return b
}

// Content wraps bytes for Put.
func Content(b []byte) store.Content {
	return store.Content{Body: bytes.NewReader(b), Size: int64(len(b))}
}

func roundTrip(t *testing.T, s store.Store, large int64) {
	ctx := t.Context()
	for _, size := range []int64{0, 1, 100_000, large - 1, large, large + 1} {
		want := Noise(size)
		content := Content(want)
		content.Metadata = map[string]string{"owner": "storetest"}
		require.NoError(t, s.Put(ctx, "storetest/round", content), "size %d", size)

		info, err := s.Head(ctx, "storetest/round")
		require.NoError(t, err)
		require.Equal(t, size, info.Size)
		require.Equal(t, "storetest", info.Metadata["owner"])
		require.NotEmpty(t, info.ETag)
		require.False(t, info.Modified.IsZero())
		require.True(t, bytes.Equal(want, read(t, s, "storetest/round", store.Range{})), "size %d", size)
	}

	require.NoError(t, s.Delete(ctx, "storetest/round"))
	_, err := s.Head(ctx, "storetest/round")
	require.ErrorIs(t, err, store.ErrNotFound)
}

func absent(t *testing.T, s store.Store) {
	ctx := t.Context()
	_, err := s.Head(ctx, "storetest/absent")
	require.ErrorIs(t, err, store.ErrNotFound)
	require.ErrorContains(t, err, "storetest/absent")
	require.Equal(t, fault.Terminal, fault.ClassOf(err))

	_, err = s.Get(ctx, "storetest/absent", store.Range{})
	require.ErrorIs(t, err, store.ErrNotFound)
	require.NoError(t, s.Delete(ctx, "storetest/absent"), "deleting a missing object succeeds")
}

func ranges(t *testing.T, s store.Store) {
	content := Noise(10_000)
	require.NoError(t, s.Put(t.Context(), "storetest/range", Content(content)))
	for _, offset := range []int64{0, 1, 5_000, 9_999} {
		require.Equal(t, content[offset:], read(t, s, "storetest/range", store.Range{Offset: offset}))
	}

	_, err := s.Get(t.Context(), "storetest/range", store.Range{Offset: 10_000})
	require.ErrorIs(t, err, store.ErrChanged, "a read past the end means that the object has shrunk")
}

func anotherVersion(t *testing.T, s store.Store) {
	ctx := t.Context()
	require.NoError(t, s.Put(ctx, "storetest/version", Content([]byte("first"))))
	first, err := s.Head(ctx, "storetest/version")
	require.NoError(t, err)
	require.Equal(t, []byte("st"), read(t, s, "storetest/version", store.Range{Offset: 3, ETag: first.ETag}))

	require.NoError(t, s.Put(ctx, "storetest/version", Content([]byte("other"))))
	_, err = s.Get(ctx, "storetest/version", store.Range{Offset: 3, ETag: first.ETag})
	require.ErrorIs(t, err, store.ErrChanged)
}

func literalKeys(t *testing.T, s store.Store) {
	for _, key := range []string{"storetest/a+b c.db", "storetest/ü%2F.db", "storetest/x=1&y=2?z#.db"} {
		require.NoError(t, s.Put(t.Context(), key, Content([]byte(key))), key)
		require.Equal(t, key, string(read(t, s, key, store.Range{})))
		require.NoError(t, s.Delete(t.Context(), key))
	}
}

func brokenBody(t *testing.T, s store.Store, large int64) {
	for _, size := range []int64{100, 3 * large} {
		err := s.Put(t.Context(), "storetest/broken", store.Content{Body: brokenReader{}, Size: size})
		require.ErrorIs(t, err, errBroken)
		_, err = s.Head(t.Context(), "storetest/broken")
		require.ErrorIs(t, err, store.ErrNotFound)
	}
}

// lists checks all ways to list that the adapter implements, and reads a part of a listed object.
func lists(t *testing.T, s store.Store) {
	lister, ok := s.(store.Lister)
	require.True(t, ok)

	// The objects have the sizes 1, 2 and 3.
	keys := []string{"storetest/list/a/1.db", "storetest/list/a/2 +.db", "storetest/list/ab/3.db"}
	for i, key := range keys {
		require.NoError(t, s.Put(t.Context(), key, Content(Noise(int64(i+1)))))
	}

	// A listing has each object under its prefix once, with its size, and has nothing from a similar prefix.
	wantByPrefix := map[string][]string{
		"storetest/list/":     keys,
		"storetest/list/a/":   keys[:2],
		"storetest/list/none": nil,
	}
	for prefix, want := range wantByPrefix {
		var got []string
		for listed, err := range lister.List(t.Context(), prefix) {
			require.NoError(t, err)
			wantSize := slices.Index(keys, listed.Key) + 1
			require.EqualValues(t, wantSize, listed.Size)
			require.False(t, listed.Modified.IsZero())
			got = append(got, listed.Key)
		}
		require.ElementsMatch(t, want, got)

		if len(want) > 0 {
			firstIndex := slices.Index(got, keys[0])
			secondIndex := slices.Index(got, keys[1])
			require.Less(t, firstIndex, secondIndex, "the names in a directory ascend")
		}
	}

	if lister, ok := s.(store.AfterLister); ok {
		var got []string
		for listed, err := range lister.ListAfter(t.Context(), "storetest/list/a/", "storetest/list/a/2") {
			require.NoError(t, err)
			got = append(got, listed.Key)
		}
		require.Equal(t, keys[1:2], got)
	}

	if lister, ok := s.(store.DirectoryLister); ok {
		const withVersions = false
		got, err := lister.ListDirectories(t.Context(), "storetest/list/", withVersions)
		require.NoError(t, err)
		require.ElementsMatch(t, []string{"storetest/list/a/", "storetest/list/ab/"}, got)
	}

	part := make([]byte, 1)
	n, err := store.At(t.Context(), s, keys[2]).ReadAt(part, 2)
	require.NoError(t, err)
	require.Equal(t, Noise(3)[2:], part[:n])
}

func cancelled(t *testing.T, s store.Store) {
	require.NoError(t, s.Put(t.Context(), "storetest/cancel", Content(Noise(100))))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	_, err := s.Head(ctx, "storetest/cancel")
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorIs(t, s.Put(ctx, "storetest/cancel", Content(nil)), context.Canceled)
	require.ErrorIs(t, s.Delete(ctx, "storetest/cancel"), context.Canceled)
}

func read(t *testing.T, s store.Reader, key string, r store.Range) []byte {
	t.Helper()
	body, err := s.Get(t.Context(), key, r)
	require.NoError(t, err)
	defer func() { _ = body.Close() }()
	content, err := io.ReadAll(body)
	require.NoError(t, err)
	return content
}

// brokenReader fails every read with errBroken.
type brokenReader struct{}

var errBroken = io.ErrNoProgress

// ReadAt implements io.ReaderAt.
func (brokenReader) ReadAt([]byte, int64) (int, error) { return 0, errBroken }
