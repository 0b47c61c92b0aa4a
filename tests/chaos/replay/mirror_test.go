package replay

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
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
	anyID       = "00000000000000aa"
)

// The change log of those copies. Only the first record and the first segment expire.
var oldLog = []string{
	fmt.Sprintf("~changelog/bases/%s/%s-00000000-%[2]s-%019d.1.h.%[2]s.s.base.age", expiredCopy, anyID, 10),
	fmt.Sprintf("~changelog/segments/gone/etcd/%s/%019d-%019d.1.h.%[1]s.s.seg.age", anyID, 11, 20),
	fmt.Sprintf("~changelog/bases/%s/%s-00000000-%[2]s-%019d.1.h.%[2]s.s.base.age", newestCopy, anyID, 20),
	fmt.Sprintf("~changelog/segments/gone/etcd/%s/%019d-%019d.1.h.%[1]s.s.seg.age", anyID, 21, 30),
}

// mirroring creates a BackupMirror, which copies an existing Backup with its change log, and deletes an expired copy with its own. Each
// run has its own store.
type mirroring struct {
	server   *envs3.Server
	endpoint string
	key      *age.X25519Identity
	previous *session
	log      *changelogtest.Log
}

func (m *mirroring) prepare(ctx context.Context, s *session) {
	// Writes to the Backup of an earlier run would have the same name as those under test.
	if m.previous != nil {
		m.previous.deleteBackups(ctx)
	}
	m.previous = s
	s.t.Cleanup(func() { s.deleteBackups(context.Background()) })
	dir := s.t.TempDir()
	server, err := envs3.Start(ctx, envs3.Options{Dir: dir, Binary: filepath.Join(s.tenant.Bin, "versitygw")})
	require.NoError(s.t, err)
	s.t.Cleanup(server.Stop)
	front, err := crash.NewStore(server.Endpoint, s.journal)
	require.NoError(s.t, err)
	s.t.Cleanup(front.Close)
	m.server = server
	m.endpoint = front.URL
	old := slices.Clone(oldLog)
	for _, name := range []string{expiredCopy, newestCopy} {
		old = append(old, name+mirror.DataSuffix, name+mirror.ManifestSuffix)
	}
	for _, key := range old {
		require.NoError(s.t, server.Put(ctx, key, []byte("old"), nil))
		require.NoError(s.t, os.Chtimes(filepath.Join(dir, "s3-data", server.Bucket, key), time.Time{}, time.Now().Add(-48*time.Hour)))
	}
	m.writeLog(ctx, s)
	secret := &corev1.Secret{
		Namespace: harness.SystemNamespace, Name: "offsite",
		StringData: map[string]string{etcdv1alpha2.AccessKeyIDKey: server.AccessKey, etcdv1alpha2.SecretAccessKeyKey: server.SecretKey},
	}
	remove := func() {
		for _, o := range []client.Object{secret, &mirrorv1alpha1.BackupMirror{Name: "offsite"}} {
			require.NoError(s.t, client.IgnoreNotFound(s.tenant.Client.Delete(context.WithoutCancel(ctx), o)))
		}
	}
	remove() // the undisturbed run cleans up only after all the others
	s.t.Cleanup(remove)
	require.NoError(s.t, s.tenant.Client.Create(ctx, secret))
}

// writeLog makes the Backup the base of a log with two segments, in place of the writer. The log has ended, and its head is lost.
func (m *mirroring) writeLog(ctx context.Context, s *session) {
	b := &backupsv1alpha1.Backup{}
	require.NoError(s.t, s.tenant.Client.Get(ctx, client.ObjectKey{Namespace: s.tenant.Namespace, Name: "b"}, b))
	key, _ := s.tenant.S3.Key(b.Status.Artifact.URI)
	id := changelog.Identity{Namespace: s.tenant.Namespace, Application: harness.ReleaseName, LogID: anyID}
	m.log = changelogtest.New(s.t, changelog.Beside(storeOf(s.tenant.S3), key), id, 100, b.Spec.TakenAt.Time)
	m.log.Base(path.Base(key), b.Status.Artifact.Checksum, 100, b.Spec.TakenAt.Time)
	for _, n := range []int64{101, 102} {
		m.log.Add(changelog.Revision{Number: n, Received: time.Now(), Events: []changelog.Event{changelogtest.Put("/k", "v", 101, n-100)}})
		m.log.Flush(n, time.Now())
	}
	require.NoError(s.t, client.IgnoreAlreadyExists(s.tenant.Client.Create(ctx, signingKey())))
	base := `{"logID":"` + anyID + `","revision":100,"cause":"HeadLost"}`
	patch := fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, backupsv1alpha1.AnnotationChangeLog, base)
	require.NoError(s.t, s.tenant.Client.Patch(ctx, b, client.RawPatch(types.MergePatchType, []byte(patch))))
}

func signingKey() *corev1.Secret {
	return &corev1.Secret{
		Namespace: harness.SystemNamespace, Name: "cozy-etcd-change-log-key",
		Data: map[string][]byte{"key.pem": changelogtest.PrivatePEM()},
	}
}

func storeOf(server *envs3.Server) *s3.Store {
	return s3.New(s3.Config{
		Endpoint: server.Endpoint, Bucket: server.Bucket, ForcePathStyle: true, AccessKeyID: server.AccessKey, SecretAccessKey: server.SecretKey,
	})
}

// awaitLog requires exactly what the two remaining copies need of their logs. It then removes the primary log, whose names differ between
// runs, and the signing key, which other scenarios would see.
func (m *mirroring) awaitLog(ctx context.Context, s *session, bucket mirror.Bucket, name mirror.Name) error {
	b := &backupsv1alpha1.Backup{}
	var keys []string
	err := wait.PollUntilContextTimeout(ctx, harness.Poll, 2*time.Minute, true, func(ctx context.Context) (_ bool, err error) {
		if err := s.tenant.Client.Get(ctx, client.ObjectKey{Namespace: s.tenant.Namespace, Name: "b"}, b); err != nil {
			return false, err
		}
		keys, err = m.server.List(ctx, "~changelog/")
		return strings.Contains(b.Annotations[mirrorv1alpha1.AnnotationCopies], `"log":{"state":"Copied"}`) &&
			!slices.Contains(keys, oldLog[0]), err
	})
	keepsLog := slices.Contains(keys, oldLog[2]) && slices.Contains(keys, oldLog[3])
	if err != nil || len(keys) != 5 || !keepsLog {
		return fmt.Errorf("the mirror has %q, and the Backup has %v: %w", keys, b.Annotations, err)
	}
	archive := bucket.ChangeLog(name, []age.Identity{m.key})
	trusted, err := bucket.Keys(ctx)
	if err != nil {
		return err
	}
	base, err := changelog.FindBase(ctx, archive, trusted, b.Namespace, b.Status.Artifact.Checksum)
	if err == nil {
		_, err = changelog.Read(ctx, archive, trusted, b.Namespace, base, &m.log.Head, changelog.Target{Latest: true}, nil)
	}
	for entry, listErr := range m.log.Dir.List(ctx, "") {
		err = errors.Join(err, listErr, m.log.Dir.Delete(ctx, entry.Name))
	}
	return errors.Join(err, s.tenant.Client.Delete(ctx, signingKey()))
}

func (m *mirroring) create(ctx context.Context, s *session) error {
	return s.tenant.Client.Create(ctx, &mirrorv1alpha1.BackupMirror{
		Name: "offsite",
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
	bucket := mirror.Bucket{Store: storeOf(m.server)}
	b := &backupsv1alpha1.Backup{}
	status := &mirrorv1alpha1.BackupMirror{}
	var entries []mirror.Entry
	err := wait.PollUntilContextTimeout(ctx, harness.Poll, 2*time.Minute, true, func(ctx context.Context) (_ bool, err error) {
		if entries, err = bucket.List(ctx, ""); err != nil {
			return false, err
		}
		if err := s.tenant.Client.Get(ctx, client.ObjectKey{Name: "offsite"}, status); err != nil {
			return false, err
		}
		if err := harness.SkipMirrorNotice(ctx, s.tenant.Client, status); err != nil && !apierrors.IsConflict(err) {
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
	return errors.Join(bucket.Check(ctx, stored), m.awaitLog(ctx, s, bucket, stored.Name))
}

// Copying leaves exactly one intact copy, and the mirror's retention deletes exactly the expired one.
func TestMirrorDisturbedAtEachWrite(t *testing.T) {
	key, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	m := &mirroring{key: key}
	d := scenario{name: "mirror", prepare: m.prepare, create: m.create, await: m.await}
	end := acquire(t).replay(t, d, 1)
	require.Subset(t, end.writes, []string{
		"PUT s3 copy", "PUT s3 manifest of a copy", "DELETE s3 manifest of a copy", "DELETE s3 copy",
		"PUT s3 public key", "PUT s3 copy of a base record", "PUT s3 copy of a segment",
		"DELETE s3 copy of a segment", "DELETE s3 copy of a base record",
	})
}
