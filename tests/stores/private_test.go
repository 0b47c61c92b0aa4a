package stores

import (
	"bytes"
	"io"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
)

// testPrivate stores snapshots and a log in an encrypted folder. A backup uploads a file that is encoded already, and
// an import uploads a stream of unknown size.
func (s *target) testPrivate(t *testing.T) {
	ctx := t.Context()
	identity, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	bucket := private.Store{Store: s.Store, Keys: private.Keys{Identities: []age.Identity{identity}, Recipient: identity.Recipient()}}
	folder := s.root + "private/~11111111-1111-4111-8111-111111111111/"
	backup, imported := folder+"nightly.db.zst.age", folder+"imported.db.zst.age"
	snapshot := takeSnapshot(t)
	record := artifact.Record{SizeBytes: int64(len(snapshot)), Checksum: checksumOf(snapshot)}

	var encoded bytes.Buffer
	require.NoError(t, bucket.Encode(&encoded, func(to io.Writer) error {
		_, err := to.Write(snapshot)
		return err
	}))
	require.Greater(t, encoded.Len(), partSize)
	file := io.NewSectionReader(bytes.NewReader(encoded.Bytes()), 0, int64(encoded.Len()))
	require.NoError(t, bucket.PutEncoded(ctx, backup, file, record.SizeBytes))
	require.NoError(t, bucket.Put(ctx, imported, storetest.Content(snapshot)))

	for _, key := range []string{backup, imported} {
		_, err := artifact.Fetch(ctx, bucket, key, record, newWorkspace(t))
		require.NoError(t, err)
		require.ErrorIs(t, private.Store{Store: s.Store}.Purge(ctx, key), private.ErrWrongIdentity)
		require.NoError(t, bucket.CheckRemovable(ctx, key))
		s.purge(t, key)
		_, err = bucket.Head(ctx, key)
		require.ErrorIs(t, err, store.ErrNotFound)
	}
	testLogIn(t, changelog.In(bucket, folder))
}
