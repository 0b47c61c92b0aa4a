package backupmirror

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

// requestsForOneCopy counts the requests that a new copy causes in a mirror that has one copy for each tenant.
func requestsForOneCopy(t *testing.T, tenants int) int64 {
	t.Helper()
	ctx := t.Context()
	memory := storetest.NewMemory()
	for i := range tenants {
		name := nameOf("l", time.Hour)
		name.Namespace = fmt.Sprint("tenant-", i)
		for _, suffix := range []string{mirror.DataSuffix, mirror.ManifestSuffix} {
			require.NoError(t, memory.Put(ctx, name.String()+suffix, storetest.Content([]byte("x"))))
		}
	}
	open := &mirroring.Mirror{Bucket: mirror.Bucket{Store: memory}, DailyLimit: 10}

	m := &mirrorv1alpha1.BackupMirror{Name: "m"}
	backup := &backupsv1alpha1.Backup{Namespace: "tenant-0", Name: "b"}
	fakeAPI := fake.NewClientBuilder().WithScheme(api.NewScheme()).
		WithStatusSubresource(m).WithObjects(m, backup).Build()
	clock := now
	readClock := func() time.Time { return clock }
	r := &Reconciler{Common: depstest.New(fakeAPI, nil, readClock), RetentionNow: readClock}
	_, err := r.currentListing(ctx, m, open)
	require.NoError(t, err)

	var requests atomic.Int64
	memory.Fail = func(string, string) error {
		requests.Add(1)
		return nil
	}
	clock = clock.Add(listInterval / 2)
	admitted := &admission{open: open, name: nameOf("l", 0)}
	admitted.name.Namespace = backup.Namespace
	refusal, err := admitted.recordInsteadOfCopy(ctx, clock)
	require.NoError(t, err)
	require.Empty(t, refusal.State)
	key, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	stored, err := open.Bucket.Write(ctx, mirror.Request{
		Name:       admitted.name,
		Snapshot:   strings.NewReader("snapshot"),
		SizeBytes:  int64(len("snapshot")),
		Checksum:   unknownChecksum,
		Recipients: []age.Recipient{key.Recipient()},
	})
	require.NoError(t, err)
	c := &copier{Reconciler: r, tracker: r.trackers.of(m), name: m.Name, backup: backup, admission: admitted}
	require.NoError(t, c.recordCopy(ctx, stored))

	found, err := r.currentListing(ctx, m, open)
	require.NoError(t, err)
	require.Equal(t, stored.Name, found.entries[0].Name, "a check finds the newest copy first")
	require.NoError(t, fakeAPI.Get(ctx, client.ObjectKeyFromObject(m), m))
	require.EqualValues(t, tenants+1, *m.Status.Copies)
	require.Equal(t, int64(tenants)+stored.Data.SizeBytes, m.Status.StoredBytes)
	return requests.Load()
}

func TestTheRequestsForACopyDoNotGrowWithTheFleet(t *testing.T) {
	withTwo := requestsForOneCopy(t, 2)
	t.Logf("%d requests", withTwo)
	require.Equal(t, withTwo, requestsForOneCopy(t, 200))
}

func TestANewCopyIsCountedAfterAFailedStatusWrite(t *testing.T) {
	ctx := t.Context()
	open := &mirroring.Mirror{Bucket: mirror.Bucket{Store: storetest.NewMemory()}}
	m := &mirrorv1alpha1.BackupMirror{Name: "m"}
	fakeAPI := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithStatusSubresource(m).WithObjects(m).Build()
	readClock := func() time.Time { return now }
	r := &Reconciler{Common: depstest.New(fakeAPI, nil, readClock), RetentionNow: readClock}
	_, err := r.currentListing(ctx, m, open)
	require.NoError(t, err)

	refused := errors.New("connection refused")
	r.Client = interceptor.NewClient(fakeAPI, interceptor.Funcs{
		SubResourcePatch: func(
			context.Context, client.Client, string, client.Object, client.Patch, ...client.SubResourcePatchOption,
		) error {
			return refused
		},
	})
	r.trackers.of(m).copied(mirror.Stored{Name: nameOf("l", 0)}, now)
	_, err = r.currentListing(ctx, m, open)
	require.ErrorIs(t, err, refused)

	r.Client = fakeAPI
	_, err = r.currentListing(ctx, m, open)
	require.NoError(t, err)
	require.NoError(t, fakeAPI.Get(ctx, client.ObjectKeyFromObject(m), m))
	require.EqualValues(t, 1, *m.Status.Copies)
}
