package mirror_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"slices"
	"testing"
	"testing/iotest"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
)

func TestWriteAndRead(t *testing.T) {
	s := newSite(t, envs3.Options{})
	ctx := t.Context()

	t.Run("a copy of several parts survives broken downloads", func(t *testing.T) {
		content := slices.Concat(noise(part+1000), make([]byte, 20<<20))
		stored := s.write(t, "large", content)
		require.Less(t, stored.Data.SizeBytes, int64(part+1<<20))
		require.Equal(t, checksumOf(s.get(t, s.DataKey(stored.Name))), stored.Data.Checksum)
		defer s.proxy.Inject(envs3.Fault{Match: envs3.Object(http.MethodGet, s.DataKey(stored.Name)), CutAfter: 1 << 20})()
		s.requireIntact(t, stored, content)
	})

	t.Run("an outage is not damage", func(t *testing.T) {
		stored := s.write(t, "outage", noise(1<<20))
		for _, after := range []int64{10, 200_000} { // in the header, and in the payload
			data := envs3.Object(http.MethodGet, s.DataKey(stored.Name))
			s.proxy.Inject(envs3.Fault{Match: data, CutAfter: after, Times: 1})
			restore := s.proxy.Inject(envs3.Fault{Match: data, Status: http.StatusServiceUnavailable})
			_, err := s.read(t, stored)
			require.ErrorIs(t, err, store.ErrUnavailable)
			require.Equal(t, fault.Transient, fault.ClassOf(err))
			restore()
		}
	})

	t.Run("a retry adopts the copy", func(t *testing.T) {
		first := s.write(t, "adopted", noise(100))
		again := s.request(t, "adopted", noise(100))
		again.Snapshot = iotest.ErrReader(errors.New("the snapshot was read again"))
		second, err := s.Write(ctx, again)
		require.NoError(t, err)
		require.Equal(t, first, second)
	})

	t.Run("an interrupted repair is not adopted", func(t *testing.T) {
		first := s.write(t, "repaired", noise(100))
		repair := s.request(t, "repaired", noise(100))
		repair.Replace = true
		s.proxy.Inject(envs3.Fault{Match: envs3.Object(http.MethodPut, s.ManifestKey(first.Name)), Break: true, Times: 1})
		_, err := s.Write(ctx, repair)
		require.ErrorIs(t, err, store.ErrUnavailable)
		_, err = s.Stat(ctx, first.Name)
		require.ErrorIs(t, err, mirror.ErrDamaged)
		s.requireIntact(t, s.write(t, "repaired", noise(100)), noise(100))
	})

	t.Run("nothing is stored from a snapshot that is short, long or unreadable", func(t *testing.T) {
		for _, snapshot := range []io.Reader{
			bytes.NewReader(noise(99)), bytes.NewReader(noise(101)),
			io.MultiReader(bytes.NewReader(noise(50)), iotest.ErrReader(io.ErrUnexpectedEOF)),
		} {
			r := s.request(t, "wrong", noise(100))
			r.Snapshot = snapshot
			_, err := s.Write(ctx, r)
			require.ErrorContains(t, err, "compress the snapshot")
			_, err = s.Store.Head(ctx, s.DataKey(r.Name))
			require.ErrorIs(t, err, store.ErrNotFound)
		}
	})

	t.Run("older copies stay readable with the older key", func(t *testing.T) {
		old := s.write(t, "old", noise(100))
		next := newKey(t)
		r := s.request(t, "new", noise(100))
		r.Recipients = []age.Recipient{next.Recipient()}
		rotated, err := s.Write(ctx, r)
		require.NoError(t, err)
		_, err = s.read(t, rotated)
		require.ErrorIs(t, err, mirror.ErrWrongKey)
		_, err = s.Open(ctx, old.Name, "", nil)
		require.ErrorIs(t, err, mirror.ErrWrongKey)
		for _, name := range []mirror.Name{old.Name, rotated.Name} {
			m, err := s.Open(ctx, name, "", []age.Identity{next, s.key})
			require.NoError(t, err)
			require.JSONEq(t, string(r.Recovery), string(m.Recovery))
		}
	})

	t.Run("a bucket without Object Lock takes no copy that needs it", func(t *testing.T) {
		r := s.request(t, "locked", noise(100))
		r.Lock.Until = time.Now().Add(time.Hour)
		_, err := s.Write(ctx, r)
		require.ErrorContains(t, err, "Object Lock")
		_, err = s.Stat(ctx, r.Name)
		require.ErrorIs(t, err, store.ErrNotFound)
	})

	t.Run("a stream continues where the last one stopped, and can start anywhere", func(t *testing.T) {
		content := noise(1000)
		stored := s.write(t, "streams", content)
		m, err := s.Open(ctx, stored.Name, "", []age.Identity{s.key})
		require.NoError(t, err)
		r := s.Read(ctx, m, []age.Identity{s.key})
		defer func() { _ = r.Close() }()
		for _, step := range []struct {
			offset   int64
			requests bool
		}{{0, true}, {100, false}, {500, false}, {50, true}} {
			before := len(s.proxy.Requests())
			got := make([]byte, 100)
			_, err := store.At(ctx, r, "any").ReadAt(got, step.offset)
			require.NoError(t, err)
			require.Equal(t, content[step.offset:][:100], got)
			require.Equal(t, step.requests, len(s.proxy.Requests()) > before, "offset %d", step.offset)
		}
	})
}

// storetest.Memory is a fake that ignores locks.
func TestAnUnconfirmedLockIsRetriedWithoutTheSnapshot(t *testing.T) {
	s := &site{Store: storetest.NewMemory(), key: newKey(t)}
	r := s.request(t, "u", noise(100))
	r.Lock.Until = time.Now().Add(time.Hour)
	for range 2 {
		_, err := s.Write(t.Context(), r)
		require.ErrorContains(t, err, "does not confirm the lock")
		r.Snapshot = iotest.ErrReader(errors.New("the snapshot was read again"))
	}
}

func TestLockedBucketAndCredentialsThatCannotDelete(t *testing.T) {
	s := newSite(t, envs3.Options{Locks: true, Users: true})
	ctx := t.Context()
	content := noise(part + 1000)
	request := func() mirror.Request {
		r := s.request(t, "u", content)
		r.Lock = store.Lock{Mode: store.LockCompliance, Until: time.Now().Add(time.Hour)}
		return r
	}
	name := request().Name
	keys := []string{s.DataKey(name), s.ManifestKey(name)}

	s.proxy.Inject(envs3.Fault{Match: envs3.Object(http.MethodPut, s.ManifestKey(name)), Break: true, Times: 1})
	_, err := s.Write(ctx, request())
	require.ErrorIs(t, err, store.ErrUnavailable)
	entries, err := s.List(ctx, "")
	require.NoError(t, err)
	require.Len(t, entries, 1)
	require.False(t, entries[0].Complete)

	stored, err := s.Write(ctx, request())
	require.NoError(t, err)
	require.NotEmpty(t, stored.Data.Version)
	require.NotEmpty(t, stored.Manifest.Version)
	adopted, err := s.Stat(ctx, name)
	require.NoError(t, err)
	require.Equal(t, stored, adopted)
	require.ErrorIs(t, s.Remove(ctx, name), mirror.ErrLocked)

	// The lock protects versions, not keys: a client with more permissions can still put garbage and delete markers on top.
	for _, key := range keys {
		s.put(t, key, []byte("garbage"))
	}
	s.requireIntact(t, stored, content)
	for _, key := range keys {
		require.NoError(t, s.server.Delete(ctx, key))
	}
	s.requireIntact(t, stored, content)
	entries, err = s.List(ctx, "tenant-a")
	require.NoError(t, err)
	require.Empty(t, entries)
	entries, err = s.ListAll(ctx, "tenant-a")
	require.NoError(t, err)
	require.Len(t, entries, 1)
	got, err := s.read(t, mirror.Stored{Name: entries[0].Name}) // as after the loss of the Backup
	require.NoError(t, err)
	require.Equal(t, checksumOf(content), checksumOf(got))

	unlocked := s.write(t, "unlocked", noise(100))
	require.ErrorIs(t, s.Remove(ctx, unlocked.Name), store.ErrForbidden)
	s.requireIntact(t, unlocked, noise(100))
}

func TestVersionedBucket(t *testing.T) {
	s := newSite(t, envs3.Options{Locks: true})
	ctx := t.Context()
	stored := s.write(t, "u", noise(100))
	other := s.write(t, "other", noise(100))

	moved := *s
	moved.Prefix = "moved"
	s.put(t, moved.DataKey(stored.Name), s.get(t, s.DataKey(stored.Name)))
	s.put(t, moved.ManifestKey(stored.Name), s.get(t, s.ManifestKey(stored.Name)))
	moved.requireIntact(t, stored, noise(100)) // although the recorded version IDs do not exist there

	s.put(t, "copies/README", []byte("not a copy"))
	s.put(t, s.DataKey(stored.Name), []byte("a second version"))
	for range 2 {
		require.NoError(t, s.Remove(ctx, stored.Name))
	}
	for _, key := range []string{s.DataKey(stored.Name), s.ManifestKey(stored.Name)} {
		versions, err := s.server.Versions(ctx, key)
		require.NoError(t, err)
		require.Empty(t, versions)
	}
	entries, err := s.List(ctx, "")
	require.NoError(t, err)
	require.Len(t, entries, 1)
	require.WithinDuration(t, time.Now(), entries[0].Written, time.Hour)
	require.Equal(t, mirror.Entry{Name: other.Name, Complete: true, SizeBytes: other.Data.SizeBytes, Written: entries[0].Written}, entries[0])
	entries, err = s.List(ctx, "tenant")
	require.NoError(t, err)
	require.Empty(t, entries, "a namespace is not a prefix of others")
}
