package private_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

const (
	folder   = "a/etcd/~11111111-1111-4111-8111-111111111111/"
	snapshot = folder + "b.db.zst.age"
	segment  = folder + "changelog/0123456789abcdef/1-2.seg"
)

func keysOf(t *testing.T, identityFile string) private.Keys {
	keys, err := private.ParseKeys([]byte(identityFile))
	require.NoError(t, err)
	return keys
}

func newIdentity(t *testing.T) string {
	identity, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	return identity.String() + "\n"
}

func TestStore(t *testing.T) {
	ctx := t.Context()
	server, err := envs3.Start(ctx, envs3.Options{Dir: t.TempDir(), Binary: snapshots.Tool(t, "versitygw")})
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	proxy, err := envs3.StartProxy(server.Endpoint)
	require.NoError(t, err)
	t.Cleanup(proxy.Stop)
	raw := s3.New(s3.Config{
		Endpoint: proxy.Endpoint, Bucket: server.Bucket, ForcePathStyle: true, AccessKeyID: server.AccessKey, SecretAccessKey: server.SecretKey,
	})
	first, second := newIdentity(t), newIdentity(t)
	bucket := private.Store{Store: raw, Keys: keysOf(t, first)}

	content := make([]byte, 1<<20)
	_, _ = rand.Read(content[:len(content)/2])
	put := func(to private.Store, key string) {
		require.NoError(t, to.Put(ctx, key, store.Content{Body: bytes.NewReader(content), Size: int64(len(content))}))
	}
	read := func(from private.Store, key string, offset int64) ([]byte, error) {
		body, err := from.Get(ctx, key, store.Range{Offset: offset})
		if err != nil {
			return nil, err
		}
		got, err := io.ReadAll(body)
		return got, errors.Join(err, body.Close())
	}
	requireContent := func(t *testing.T, from private.Store, key string, offset int64) {
		got, err := read(from, key, offset)
		require.NoError(t, err)
		require.True(t, bytes.Equal(content[offset:], got), key)
	}
	storedBytes := func(key string) []byte {
		stored, err := server.Get(ctx, key)
		require.NoError(t, err)
		return stored
	}

	t.Run("only snapshots and logs in an encrypted folder are encrypted", func(t *testing.T) {
		for key, encrypted := range map[string]bool{
			snapshot: true, segment: true, snapshot + ".json": false, "a/etcd/b.db": false, "a/etcd/changelog/x.seg": false,
		} {
			put(bucket, key)
			require.Equal(t, encrypted, !bytes.Contains(storedBytes(key), content[:64]), key)
			requireContent(t, bucket, key, 0)
			requireContent(t, bucket, key, 700_000)
		}
		require.Less(t, len(storedBytes(snapshot)), len(content)*6/10)
		require.Error(t, private.Store{Store: raw}.Put(ctx, segment, store.Content{Body: bytes.NewReader(nil)}))
	})

	t.Run("the plain size survives the loss of the metadata", func(t *testing.T) {
		for range 2 {
			info, err := bucket.Head(ctx, snapshot)
			require.NoError(t, err)
			require.EqualValues(t, len(content), info.Size)
			require.NoError(t, server.Put(ctx, snapshot, storedBytes(snapshot), nil))
		}
	})

	t.Run("a broken connection is no damage", func(t *testing.T) {
		isGet := func(r *http.Request) bool { return r.Method == http.MethodGet }
		defer proxy.Inject(envs3.Fault{Match: isGet, CutAfter: 100_000})()
		requireContent(t, bucket, snapshot, 0)
	})

	t.Run("the check of the identity downloads only the header", func(t *testing.T) {
		isUnbounded := func(r *http.Request) bool {
			return r.Method == http.MethodGet && r.Header.Get("Range") != "bytes=0-4095"
		}
		defer proxy.Inject(envs3.Fault{Match: isUnbounded, Status: http.StatusForbidden})()
		require.NoError(t, bucket.CheckIdentity(ctx, snapshot))
	})

	t.Run("a wrong identity is no damage, and deletes nothing", func(t *testing.T) {
		put(bucket, snapshot)
		wrong := private.Store{Store: raw, Keys: keysOf(t, second)}
		_, headErr := wrong.Head(ctx, snapshot)
		errs := []error{headErr}
		for _, key := range []string{snapshot, segment} {
			_, readErr := read(wrong, key, 0)
			errs = append(errs, readErr, store.Purge(ctx, wrong, key))
			requireContent(t, bucket, key, 0)
		}
		for _, err := range errs {
			require.ErrorIs(t, err, private.ErrWrongIdentity)
			require.Equal(t, backupsv1alpha1.ReasonCredentialsSecretInvalid, fault.ReasonOf(err, ""))
		}
	})

	t.Run("the first identity encrypts, and a previous one decrypts", func(t *testing.T) {
		rotated := private.Store{Store: raw, Keys: keysOf(t, second+first)}
		requireContent(t, rotated, snapshot, 0)
		put(rotated, folder+"c.db.zst.age")
		require.ErrorIs(t, bucket.CheckIdentity(ctx, folder+"c.db.zst.age"), private.ErrWrongIdentity)
	})

	t.Run("a changed object is damage, and can be deleted", func(t *testing.T) {
		for _, key := range []string{snapshot, segment} {
			intact := storedBytes(key)
			flipped := bytes.Clone(intact)
			flipped[len(flipped)-1] ^= 1
			for _, changed := range [][]byte{flipped, intact[:len(intact)/2], []byte("something else"), {}} {
				require.NoError(t, server.Put(ctx, key, changed, nil))
				_, err := read(bucket, key, 0)
				if key == segment {
					require.ErrorIs(t, err, changelog.ErrDamaged)
				} else {
					require.Equal(t, backupsv1alpha1.ReasonArtifactChecksumMismatch, fault.ReasonOf(err, ""))
				}
			}
			require.NoError(t, store.Purge(ctx, bucket, key))
			_, err := raw.Head(ctx, key)
			require.ErrorIs(t, err, store.ErrNotFound)
		}
	})
}
