package s3_test

import (
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
)

func versionedStore(t *testing.T) (*envs3.Versioned, *s3.Store) {
	t.Helper()
	bucket := &envs3.Versioned{}
	front := httptest.NewServer(bucket)
	t.Cleanup(front.Close)
	return bucket, s3.New(s3.Config{
		Endpoint: front.URL, Bucket: "b", ForcePathStyle: true, AccessKeyID: "a", SecretAccessKey: "s", MaxAttempts: 1,
	})
}

func versions(bucket *envs3.Versioned) int {
	all, _ := bucket.Versions()
	return all
}

// An object may have several versions and a delete marker. Purge removes them all.
func TestPurgeLeavesNoVersionBehind(t *testing.T) {
	bucket, s := versionedStore(t)
	require.NoError(t, s.Put(t.Context(), "k", storetest.Content([]byte("first"))))
	require.NoError(t, s.Delete(t.Context(), "k"))
	_, data := bucket.Versions()
	require.Equal(t, 1, data, "deleting only hides it")
	require.NoError(t, s.Put(t.Context(), "k", storetest.Content([]byte("second"))))
	require.NoError(t, s.Put(t.Context(), "k", storetest.Content([]byte("third"))))
	require.NoError(t, store.Purge(t.Context(), s, "k"))
	require.Zero(t, versions(bucket))
	require.NoError(t, store.Purge(t.Context(), s, "k"), "it is gone")
	require.Zero(t, versions(bucket), "purging a missing object adds no delete marker")
}

func TestPurgeHidesProtectedVersions(t *testing.T) {
	bucket, s := versionedStore(t)
	bucket.Keep = true
	require.NoError(t, s.Put(t.Context(), "k", storetest.Content([]byte("x"))))
	for range 2 {
		err := store.Purge(t.Context(), s, "k")
		require.ErrorIs(t, err, store.ErrForbidden)
		require.ErrorContains(t, err, "s3:DeleteObjectVersion")
		require.Equal(t, 2, versions(bucket), "one marker is enough")
		_, err = s.Head(t.Context(), "k")
		require.ErrorIs(t, err, store.ErrNotFound)
	}
	bucket.Keep = false
	require.NoError(t, store.Purge(t.Context(), s, "k"))
	require.Zero(t, versions(bucket))
}

func TestPurgeWithoutVersions(t *testing.T) {
	memory := storetest.NewMemory()
	require.NoError(t, memory.Put(t.Context(), "k", storetest.Content([]byte("x"))))
	require.NoError(t, store.Purge(t.Context(), memory, "k"))
	require.Empty(t, memory.Keys())
}

func TestKeepsVersions(t *testing.T) {
	for _, versioned := range []bool{false, true} {
		s := s3.New(config(serveWith(t, envs3.Options{Locks: versioned})))
		require.NoError(t, s.Put(t.Context(), "k", storetest.Content([]byte("x"))))
		keeps, err := s.KeepsVersions(t.Context(), "k")
		require.NoError(t, err)
		require.Equal(t, versioned, keeps)
	}
}
