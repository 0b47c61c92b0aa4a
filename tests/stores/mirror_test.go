package stores

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
)

// lockPeriod is how long the mirror's objects outlast a run with Object Lock. It is the timeout of `make test-stores`.
const lockPeriod = 20 * time.Minute

// testMirror copies a snapshot and its log, and reads both with nothing but the private key.
func (s *target) testMirror(t *testing.T) {
	ctx := t.Context()
	bucket := mirror.Bucket{Store: s, Prefix: s.root + "mirror"}
	key, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	identities := []age.Identity{key}
	protection := mirror.Protection{Recipients: []age.Recipient{key.Recipient()}}
	if s.objectLock {
		protection.Lock = store.Lock{Mode: store.LockCompliance, Until: time.Now().Add(lockPeriod)}
	}

	snapshot := takeSnapshot(t)
	stored := copySnapshot(t, bucket, snapshot, protection)
	copyLog(t, bucket, stored.Name, checksumOf(snapshot), protection)
	require.NoError(t, bucket.Check(ctx, stored))
	require.NoError(t, bucket.CheckLog(ctx, stored.Name))
	copies, err := bucket.List(ctx, namespace)
	require.NoError(t, err)
	require.Len(t, copies, 1)

	if s.objectLock {
		require.ErrorIs(t, bucket.Remove(ctx, stored.Name), mirror.ErrLocked)
		require.Error(t, s.DeleteVersion(ctx, bucket.DataKey(stored.Name), stored.Data.Version), "the lock holds")
		// A locked copy must be readable behind a delete marker.
		require.NoError(t, s.Delete(ctx, bucket.DataKey(stored.Name)))
		require.NoError(t, s.Delete(ctx, bucket.ManifestKey(stored.Name)))
	}

	copies, err = bucket.ListAll(ctx, "")
	require.NoError(t, err)
	require.Len(t, copies, 1)

	manifest, err := bucket.Open(ctx, stored.Name, "", identities)
	require.NoError(t, err)
	reader := bucket.Read(ctx, manifest, identities)
	content, err := io.ReadAll(reader)
	require.NoError(t, errors.Join(err, reader.Close()))
	require.Equal(t, checksumOf(snapshot), checksumOf(content))

	signingKeys, err := bucket.Keys(ctx)
	require.NoError(t, err)
	requireWholeLog(t, bucket.ChangeLog(stored.Name, identities), signingKeys, checksumOf(snapshot))

	if s.objectLock {
		return
	}
	err = bucket.Remove(ctx, stored.Name)
	if errors.Is(err, mirror.ErrLocked) || errors.As(err, new(*store.HiddenError)) {
		t.Logf("a deletion frees no space: %v", err)
		return
	}
	require.NoError(t, err)
	_, err = bucket.Stat(ctx, stored.Name)
	require.ErrorIs(t, err, store.ErrNotFound)
	pruneLog(t, bucket)
}

// pruneLog deletes the log of a copy that is gone, as retention does a year later.
func pruneLog(t *testing.T, bucket mirror.Bucket) {
	ctx := t.Context()
	bases, err := bucket.ListBases(ctx)
	require.NoError(t, err)
	prunings := mirror.ExpiredLogs(bases, nil, mirror.Retention{MaxAge: time.Hour}, time.Now().AddDate(1, 0, 0))
	require.Len(t, prunings, 1)

	done, err := bucket.Prune(ctx, prunings[0])
	require.NoError(t, err)
	require.True(t, done)
	for segment, err := range bucket.ListSegments(ctx, prunings[0].Log) {
		require.NoError(t, err)
		require.Fail(t, "a segment remains", segment.Key)
	}
	bases, err = bucket.ListBases(ctx)
	require.NoError(t, err)
	require.Empty(t, bases)
}

func copySnapshot(t *testing.T, bucket mirror.Bucket, snapshot []byte, protection mirror.Protection) mirror.Stored {
	name, err := mirror.NewName(mirror.Origin{
		Namespace:   namespace,
		Application: logIdentity.Application,
		Lineage:     logIdentity.Lineage,
		UID:         "backup",
		Checksum:    checksumOf(snapshot),
		Created:     time.Now(),
	})
	require.NoError(t, err)

	stored, err := bucket.Write(t.Context(), mirror.Request{
		Name:      name,
		Snapshot:  bytes.NewReader(snapshot),
		SizeBytes: int64(len(snapshot)),
		Checksum:  checksumOf(snapshot),
		Backup: backupstrategy.Manifest{
			Kind:       backupstrategy.ManifestKind,
			APIVersion: backupstrategy.ManifestAPIVersion,
			Name:       "nightly",
		},
		Recipients: protection.Recipients,
		Lock:       protection.Lock,
	})
	require.NoError(t, err)
	return stored
}

// copyLog copies a log from a fake primary store.
func copyLog(t *testing.T, bucket mirror.Bucket, name mirror.Name, checksum string, protection mirror.Protection) {
	ctx := t.Context()
	log := writeLog(t, changelog.In(storetest.NewMemory(), ""), checksum)
	require.NoError(t, bucket.WriteKeys(ctx, log.Keys, protection.Lock, time.Now()))

	_, record, err := changelog.FetchBase(ctx, log.Dir, log.Keys, namespace, checksum)
	require.NoError(t, err)
	require.NoError(t, bucket.WriteBase(ctx, name, record, protection))

	for segment, err := range changelog.Segments(ctx, log.Dir, log.Keys, log.Head.LogID) {
		require.NoError(t, err)
		content, err := changelog.FetchSegment(ctx, log.Dir, log.Keys, log.Head.Identity, segment)
		require.NoError(t, err)
		_, err = bucket.WriteSegment(ctx, name, changelog.Segment{Name: segment.Name, Content: content}, protection)
		require.NoError(t, err)
	}
}
