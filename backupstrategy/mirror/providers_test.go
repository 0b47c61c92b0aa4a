package mirror_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
)

// ignoresLockOfData simulates Ceph RGW 16, which ignores the lock of a multipart upload. It does so for a snapshot of any size.
type ignoresLockOfData struct{ *s3.Store }

func (s ignoresLockOfData) Upload(ctx context.Context, key string, u store.Upload) (store.Info, error) {
	if _, isProbe := u.Body.(*strings.Reader); !isProbe && strings.HasSuffix(key, mirror.DataSuffix) {
		u.Lock = store.Lock{}
	}
	return s.Store.Upload(ctx, key, u)
}

func TestACopyIsLockedAfterAnUploadThatIgnoredTheLock(t *testing.T) {
	ctx := t.Context()
	s := newSite(t, envs3.Options{Locks: true})
	s.Store = ignoresLockOfData{s3.New(s.config)}
	content := noise(1000)
	request := func(uid string) mirror.Request {
		r := s.request(t, uid, content)
		r.Lock = store.Lock{Until: time.Now().Add(time.Hour)}
		return r
	}
	requireLockedCopy := func(t *testing.T, r mirror.Request) {
		t.Helper()
		stored, err := s.Write(ctx, r)
		require.NoError(t, err)
		info, err := s.Store.HeadVersion(ctx, s.DataKey(r.Name), stored.Data.Version)
		require.NoError(t, err)
		require.WithinDuration(t, r.Lock.Until, info.LockedUntil, time.Second)
		s.requireIntact(t, stored, content)
	}

	t.Run("the store locks the version", func(t *testing.T) { requireLockedCopy(t, request("accepted")) })

	setsLock := func(r *http.Request) bool { return r.URL.Query().Has("retention") }
	t.Run("a temporary error of the lock is retried without another upload", func(t *testing.T) {
		retrying := s.config
		retrying.MaxAttempts = 2
		withoutRetries := s.Store
		s.Store = ignoresLockOfData{s3.New(retrying)}
		defer func() { s.Store = withoutRetries }()

		s.proxy.Inject(envs3.Fault{Match: setsLock, Status: http.StatusServiceUnavailable, Code: "SlowDown", Times: 1})
		requireLockedCopy(t, request("delayed"))
	})

	t.Run("a version that cannot be locked is removed, and not uploaded again", func(t *testing.T) {
		allow := s.proxy.Inject(envs3.Fault{Match: setsLock, Status: http.StatusForbidden, Code: "AccessDenied"})
		r := request("refused")
		for range 3 {
			_, err := s.Write(ctx, r)
			require.ErrorContains(t, err, "s3:PutObjectRetention")
			r.Snapshot = iotest.ErrReader(errors.New("the snapshot was read again"))
		}
		var sizes []int64
		for listed, err := range s.Store.ListVersions(ctx, s.DataKey(r.Name)) {
			require.NoError(t, err)
			sizes = append(sizes, listed.Size)
		}
		require.Equal(t, []int64{0}, sizes)

		allow()
		requireLockedCopy(t, request("refused"))
	})
}

// The proxy simulates a store that refuses to overwrite objects.
func TestAStoredKeyThatCannotBeRefreshedIsNoError(t *testing.T) {
	ctx := t.Context()
	s := newSite(t, envs3.Options{})
	keys := changelogtest.Signer().Keys()
	later := time.Now().Add(48 * time.Hour)
	failWrites := func(status int, code string) (remove func()) {
		isPut := func(r *http.Request) bool { return r.Method == http.MethodPut }
		return s.proxy.Inject(envs3.Fault{Match: isPut, Status: status, Code: code})
	}

	remove := failWrites(http.StatusForbidden, "AccessDenied")
	require.ErrorIs(t, s.WriteKeys(ctx, keys, store.Lock{}, later), store.ErrForbidden, "the key is not stored yet")
	remove()
	require.NoError(t, s.WriteKeys(ctx, keys, store.Lock{}, later))

	for status, code := range map[int]string{http.StatusForbidden: "AccessDenied", http.StatusConflict: "ObjectLocked"} {
		remove = failWrites(status, code)
		require.NoError(t, s.WriteKeys(ctx, keys, store.Lock{}, later), code)
		remove()
	}

	failWrites(http.StatusServiceUnavailable, "SlowDown")
	require.ErrorIs(t, s.WriteKeys(ctx, keys, store.Lock{}, later), store.ErrUnavailable)
}

func TestOpenReportsAnOutageWhileLookingForAHiddenManifest(t *testing.T) {
	s := newSite(t, envs3.Options{Locks: true})
	stored := s.write(t, "u", noise(100))
	require.NoError(t, s.server.Delete(t.Context(), s.ManifestKey(stored.Name)))
	listsVersions := func(r *http.Request) bool { return r.URL.Query().Has("versions") }
	s.proxy.Inject(envs3.Fault{Match: listsVersions, Status: http.StatusServiceUnavailable, Code: "SlowDown", Times: 1})
	_, err := s.read(t, mirror.Stored{Name: stored.Name})
	require.ErrorIs(t, err, store.ErrUnavailable)
	_, err = s.read(t, mirror.Stored{Name: stored.Name})
	require.NoError(t, err)
}
