package verifier

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func streamOf(content []byte) Stream {
	return func(_ context.Context, to io.Writer) error {
		_, err := to.Write(content)
		return err
	}
}

func TestATricklingStreamEnds(t *testing.T) {
	identity, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	bucket := private.Store{Keys: private.Keys{Recipient: identity.Recipient()}}
	synctest.Test(t, func(t *testing.T) {
		sendEachSecond := func(size int) error {
			_, err := encode(t.Context(), bucket, func(ctx context.Context, to io.Writer) error {
				for i := 0; i < 90 && ctx.Err() == nil; i++ {
					time.Sleep(time.Second)
					_, _ = to.Write(make([]byte, size))
				}
				return cmp.Or(ctx.Err(), io.ErrUnexpectedEOF)
			}, io.Discard)
			return err
		}
		require.ErrorContains(t, sendEachSecond(1<<10), "less than 1 MiB")
		require.ErrorIs(t, sendEachSecond(32<<10), io.ErrUnexpectedEOF, "a slow stream runs to its end")
	})
}

func TestLaunchedWorkersReadAPrivateStoreThroughTheController(t *testing.T) {
	ctx := t.Context()
	server, err := envs3.Start(ctx, envs3.Options{Dir: t.TempDir(), Binary: snapshots.Tool(t, "versitygw")})
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	secret := &corev1.Secret{Namespace: "system", Name: "store", Data: map[string][]byte{
		etcdv1alpha2.AccessKeyIDKey: []byte(server.AccessKey), etcdv1alpha2.SecretAccessKeyKey: []byte(server.SecretKey),
	}}
	workers := worker.NewQueue(worker.Options{Local: environment(t), Launcher: &fakeLauncher{t: t}, SmallBytes: -1})
	withNewIdentity := func() *Verifier {
		identity, err := age.GenerateHybridIdentity()
		require.NoError(t, err)
		secret.Data[private.IdentityKey] = []byte(identity.String())
		return &Verifier{Reader: fake.NewClientBuilder().WithObjects(secret.DeepCopy()).Build(), Namespace: "system", Workers: workers}
	}
	v := withNewIdentity()
	folder := backupstrategy.Destination{
		Endpoint: server.Endpoint, Bucket: server.Bucket, Prefix: "tenant/etcd/", ForcePathStyle: true, CredentialsSecretName: "store", Private: true,
	}
	source := location.Snapshot(folder.OfNamespace("11111111-1111-4111-8111-111111111111"), "b")
	content := snapshot(t)

	t.Log("neither a plain folder nor an incomplete snapshot gets an object")
	_, err = v.Transfer(ctx, "tenant", location.Snapshot(folder, "b"), streamOf(content))
	require.ErrorContains(t, err, "not in an encrypted folder")
	_, err = v.Transfer(ctx, "tenant", source, streamOf(content[:len(content)-100]))
	require.Equal(t, backupsv1alpha1.ReasonArtifactTruncated, fault.ReasonOf(err, ""))
	stored, err := server.List(ctx, "")
	require.NoError(t, err)
	require.Empty(t, stored)

	t.Log("a verification")
	record, err := v.TransferInBackground(ctx, "tenant", source, streamOf(content))
	require.NoError(t, err)
	source.SizeBytes, source.Checksum = record.SizeBytes, record.Checksum
	require.NoError(t, v.CheckReadable(ctx, "tenant", source, snapshotinfo.StagedSnapshot{Key: source.Key, SizeBytes: int64(len(content))}))
	outcome, err := v.VerifyInBackground(ctx, "tenant", source, withoutTestRestore, Task{})
	require.NoError(t, err)
	require.EqualValues(t, keyCount+1, outcome.Facts.Keys.Keys)

	t.Log("an audit finds the key that only the log has")
	dir, err := v.LogDirectory(ctx, "tenant", source)
	require.NoError(t, err)
	revision, now := outcome.Facts.Revision, time.Now()
	log := changelogtest.New(t, dir, changelog.Identity{
		Namespace: "tenant", Application: "etcd", Lineage: "first", ClusterID: "abc", LogID: "0123456789abcdef",
	}, revision, now)
	log.Add(changelog.Revision{Number: revision + 1, Received: now, Events: []changelog.Event{changelogtest.Put("/logged", "v", revision+1, 1)}})
	log.Flush(revision+1, now)
	audited := worker.AuditedLog{Keys: log.Signer.Keys(), Base: log.Base("b", source.Checksum, revision, now), Head: log.Head, To: revision + 1}
	finding, err := v.Audit(ctx, "tenant", source, source, Task{}, func(context.Context) (worker.AuditedLog, error) { return audited, nil })
	require.NoError(t, err)
	require.Contains(t, finding, "/logged")

	t.Log("a wrong identity is no damage, but a changed object is")
	_, err = withNewIdentity().VerifyInBackground(ctx, "tenant", source, withoutTestRestore, Task{})
	require.ErrorIs(t, err, private.ErrWrongIdentity)
	require.False(t, snapshotinfo.IsDamage(err))
	encrypted, err := server.Get(ctx, source.Key)
	require.NoError(t, err)
	encrypted[len(encrypted)-1] ^= 1
	require.NoError(t, server.Put(ctx, source.Key, encrypted, map[string]string{"cozy-etcd-size": fmt.Sprint(len(content))}))
	_, err = v.VerifyInBackground(ctx, "tenant", source, withoutTestRestore, Task{})
	require.True(t, snapshotinfo.IsDamage(err), "%v", err)
}
