package private_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestOnlySigningKeysThatTheIdentityDecryptsAreTrusted(t *testing.T) {
	ctx := t.Context()
	server, err := envs3.Start(ctx, envs3.Options{Dir: t.TempDir(), Binary: snapshots.Tool(t, "versitygw")})
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	raw := s3.New(s3.Config{
		Endpoint: server.Endpoint, Bucket: server.Bucket, ForcePathStyle: true,
		AccessKeyID: server.AccessKey, SecretAccessKey: server.SecretKey,
	})
	newSigner := func() *changelog.Signer {
		key, err := changelog.GenerateKey()
		require.NoError(t, err)
		signer, err := changelog.ParseSigner(key)
		require.NoError(t, err)
		return signer
	}
	own, foreign := newSigner(), newSigner()

	for _, name := range []string{foreign.ID() + ".pem", own.ID() + ".pem.age"} {
		require.NoError(t, server.Put(ctx, private.SigningKeysFolder+name, foreign.PublicPEM(), nil))
	}
	other := private.Store{Store: raw, Keys: keysOf(t, newIdentity(t))}
	require.NoError(t, other.WriteSigningKeys(ctx, foreign.Keys(), time.Now()))

	bucket := private.Store{Store: raw, Keys: keysOf(t, newIdentity(t))}
	require.NoError(t, bucket.WriteSigningKeys(ctx, own.Keys(), time.Now()))
	trusted, err := bucket.SigningKeys(ctx)
	require.NoError(t, err)
	require.Equal(t, own.Keys(), trusted)
}
