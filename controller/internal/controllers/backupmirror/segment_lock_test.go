package backupmirror

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
)

// multipartBytes is the size from which the S3 adapter uploads a stream in parts.
const multipartBytes = 8 << 20

// fakeCeph is a fake store with Object Lock that ignores the lock of a multipart upload, as Ceph RGW 16 does.
type fakeCeph struct {
	*storetest.Memory
	lockedUntil map[string]time.Time
	// largeUploads has the key of each multipart upload.
	largeUploads []string
	// lockErr is the result of locking a version after its upload.
	lockErr error
}

func (c *fakeCeph) Upload(ctx context.Context, key string, upload store.Upload) (store.Info, error) {
	info, err := c.Memory.Upload(ctx, key, upload)
	if err != nil {
		return info, err
	}
	if info.Size < multipartBytes {
		c.lockedUntil[key] = upload.Lock.Until
	} else {
		c.largeUploads = append(c.largeUploads, key)
	}
	return c.Head(ctx, key)
}

func (c *fakeCeph) Head(ctx context.Context, key string) (store.Info, error) {
	info, err := c.Memory.Head(ctx, key)
	info.Version = info.ETag
	info.LockedUntil = c.lockedUntil[key]
	return info, err
}

func (c *fakeCeph) LockVersion(_ context.Context, key, _ string, lock store.Lock) error {
	if c.lockErr == nil {
		c.lockedUntil[key] = lock.Until
	}
	return c.lockErr
}

func (c *fakeCeph) DeleteVersion(ctx context.Context, key, _ string) error { return c.Delete(ctx, key) }

// lockIn makes the fixture's reconciler write to a fake Ceph, with a lock period.
func (f *logFixture) lockIn(ceph *fakeCeph) {
	m := &mirrorv1alpha1.BackupMirror{}
	require.NoError(f.t, f.Get(f.t.Context(), client.ObjectKey{Name: "m"}, m))
	open := f.trackers.of(m).logTarget.current.Mirror
	open.Bucket = mirror.Bucket{Store: ceph}
	open.Retention.Lock = 7 * day
}

func TestALargeSegmentWhoseLockFailedIsLockedLater(t *testing.T) {
	incompressible := make([]byte, multipartBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(incompressible)

	for _, restarts := range []bool{false, true} {
		t.Run(fmt.Sprint("restart ", restarts), func(t *testing.T) {
			f := newLogFixture(t)
			ceph := &fakeCeph{
				Memory:      f.mirrorStore,
				lockedUntil: map[string]time.Time{},
				lockErr:     store.Failed(http.MethodPut, store.ErrUnavailable, ""),
			}
			f.lockIn(ceph)
			f.base("first")
			put := changelogtest.Put("/k", string(incompressible), 11, 1)
			f.log.Add(changelog.Revision{Number: 11, Received: f.now, Events: []changelog.Event{put}})
			f.log.Flush(11, f.now)
			f.write(0, "")

			f.after(0)
			f.after(time.Hour)
			require.NotZero(t, f.laggingSince(), "an unlocked segment does not count as copied")

			if restarts {
				f.restart(f.Client)
				f.lockIn(ceph)
			}
			ceph.lockErr = nil
			require.Equal(t, "11-11", f.after(time.Hour))
			require.NotZero(t, ceph.lockedUntil[ceph.largeUploads[0]])
			require.Len(t, ceph.largeUploads, 1)
			require.Zero(t, f.laggingSince())
		})
	}
}
