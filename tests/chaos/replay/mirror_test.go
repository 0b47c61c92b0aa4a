package replay

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/crash"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// Two old copies of a deleted tenant. Retention reads only their names and times.
const (
	expiredCopy = "gone/etcd/lineage/20200101T000000Z-0123456789abcdef"
	newestCopy  = "gone/etcd/lineage/20200102T000000Z-0123456789abcdef"
)

// mirroring creates a BackupMirror, which copies an existing Backup and deletes an expired copy. Each run has its own store.
type mirroring struct {
	server   *envs3.Server
	endpoint string
	key      *age.X25519Identity
	previous string // the namespace of the previous run
}

func (m *mirroring) prepare(ctx context.Context, s *session) {
	if m.previous != "" { // writes to its Backup would have the same name as those under test
		require.NoError(s.t, s.tenant.Client.DeleteAllOf(ctx, &backupsv1alpha1.Backup{}, client.InNamespace(m.previous)))
	}
	m.previous = s.tenant.Namespace
	dir := s.t.TempDir()
	server, err := envs3.Start(ctx, envs3.Options{Dir: dir, Binary: filepath.Join(platform.Bin, "versitygw")})
	require.NoError(s.t, err)
	s.t.Cleanup(server.Stop)
	front, err := crash.NewStore(server.Endpoint, journal)
	require.NoError(s.t, err)
	s.t.Cleanup(front.Close)
	m.server, m.endpoint = server, front.URL
	for _, name := range []string{expiredCopy, newestCopy} {
		for _, key := range []string{name + mirror.DataSuffix, name + mirror.ManifestSuffix} {
			require.NoError(s.t, server.Put(ctx, key, []byte("old"), nil))
			require.NoError(s.t, os.Chtimes(filepath.Join(dir, "s3-data", server.Bucket, key), time.Time{}, time.Now().Add(-48*time.Hour)))
		}
	}
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: harness.SystemNamespace, Name: "offsite"},
		StringData: map[string]string{etcdv1alpha2.AccessKeyIDKey: server.AccessKey, etcdv1alpha2.SecretAccessKeyKey: server.SecretKey},
	}
	remove := func() {
		for _, o := range []client.Object{secret, &mirrorv1alpha1.BackupMirror{ObjectMeta: metav1.ObjectMeta{Name: "offsite"}}} {
			require.NoError(s.t, client.IgnoreNotFound(s.tenant.Client.Delete(context.WithoutCancel(ctx), o)))
		}
	}
	remove() // the undisturbed run cleans up only after all the others
	s.t.Cleanup(remove)
	require.NoError(s.t, s.tenant.Client.Create(ctx, secret))
}

func (m *mirroring) create(ctx context.Context, s *session) error {
	return s.tenant.Client.Create(ctx, &mirrorv1alpha1.BackupMirror{
		ObjectMeta: metav1.ObjectMeta{Name: "offsite"},
		Spec: mirrorv1alpha1.BackupMirrorSpec{
			NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: s.tenant.Namespace}},
			Retention:         &mirrorv1alpha1.Retention{MaxAge: "30d"}, CheckInterval: "0",
			DailyLimit: new(int32(1)), // an interrupted attempt must not use it up
			Encryption: mirrorv1alpha1.Encryption{
				Recipients: []mirrorv1alpha1.Recipient{mirrorv1alpha1.Recipient(m.key.Recipient().String())},
			},
			Destination: mirrorv1alpha1.Destination{S3: mirrorv1alpha1.S3{
				Endpoint: m.endpoint, Bucket: m.server.Bucket, ForcePathStyle: true, CredentialsSecretRef: mirrorv1alpha1.SecretRef{Name: "offsite"},
			}},
		},
	})
}

// await requires exactly the newest old copy and one intact new one.
func (m *mirroring) await(ctx context.Context, s *session) error {
	bucket := mirror.Bucket{Store: s3.New(s3.Config{
		Endpoint: m.server.Endpoint, Bucket: m.server.Bucket, ForcePathStyle: true,
		AccessKeyID: m.server.AccessKey, SecretAccessKey: m.server.SecretKey,
	})}
	b, status := &backupsv1alpha1.Backup{}, &mirrorv1alpha1.BackupMirror{}
	var entries []mirror.Entry
	err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, 2*time.Minute, true, func(ctx context.Context) (_ bool, err error) {
		if entries, err = bucket.List(ctx, ""); err != nil {
			return false, err
		}
		if err := s.tenant.Client.Get(ctx, client.ObjectKey{Name: "offsite"}, status); err != nil {
			return false, err
		}
		err = s.tenant.Client.Get(ctx, client.ObjectKey{Namespace: s.tenant.Namespace, Name: "b"}, b)
		return b.Labels[mirrorv1alpha1.LabelMirror] == mirrorv1alpha1.StateCopied && len(entries) == 2 &&
			!slices.ContainsFunc(entries, func(e mirror.Entry) bool { return !e.Complete }), err
	})
	if err != nil || entries[1].Name.String() != newestCopy {
		return fmt.Errorf("the mirror has %+v, its status is %+v, and the Backup has %v: %w", entries, status.Status, b.Labels, err)
	}
	stored, err := bucket.Stat(ctx, entries[0].Name)
	if err != nil {
		return err
	}
	manifest, err := bucket.Open(ctx, stored.Name, "", []age.Identity{m.key})
	if err != nil || manifest.Snapshot.Checksum != b.Status.Artifact.Checksum || manifest.Data != stored.Data {
		return fmt.Errorf("the manifest describes %+v in %+v: %w", manifest.Snapshot, manifest.Data, err)
	}
	return bucket.Check(ctx, stored)
}

// Copying leaves exactly one intact copy, and the mirror's retention deletes exactly the expired one.
func TestMirrorDisturbedAtEachWrite(t *testing.T) {
	key, err := age.GenerateX25519Identity()
	require.NoError(t, err)
	m := &mirroring{key: key}
	d := scenario{name: "mirror", prepare: m.prepare, create: m.create, await: m.await}
	replay(t, d, 1)
	require.Subset(t, outcomes[d.key()].writes, []string{
		"PUT s3 copy", "PUT s3 manifest of a copy", "DELETE s3 manifest of a copy", "DELETE s3 copy",
	})
}
