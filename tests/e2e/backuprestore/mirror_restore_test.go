package backuprestore

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// readOnlyMirror is a BackupMirror on a second store, behind a private CA. The test writes its copies, so the controller only reads.
type readOnlyMirror struct {
	name, secretKey string
	bucket          mirror.Bucket
	front           *envs3.Proxy // which only the controller uses
	key             *age.X25519Identity
}

func newReadOnlyMirror(t *testing.T, name string) *readOnlyMirror {
	t.Helper()
	server, err := envs3.Start(t.Context(), envs3.Options{
		Dir: t.TempDir(), Binary: filepath.Join(platform.Bin, "versitygw"), Locks: true, Users: true,
	})
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	accessKey, secretKey, err := server.WithoutDelete(t.Context())
	require.NoError(t, err)
	m := &readOnlyMirror{name: name, secretKey: secretKey, bucket: mirror.Bucket{Store: s3.New(s3.Config{
		Endpoint: server.Endpoint, Bucket: server.Bucket, ForcePathStyle: true, AccessKeyID: accessKey, SecretAccessKey: secretKey,
	})}}
	m.front, err = envs3.StartTLSProxy(server.Endpoint)
	require.NoError(t, err)
	t.Cleanup(m.front.Stop)
	m.key, err = sealingtest.ClassicKey()
	require.NoError(t, err)
	createForTest(t, systemSecret(name, map[string]string{etcdv1alpha2.AccessKeyIDKey: accessKey, etcdv1alpha2.SecretAccessKeyKey: secretKey}))
	createForTest(t, &mirrorv1alpha1.BackupMirror{Name: name, Spec: mirrorv1alpha1.BackupMirrorSpec{
		ReadOnly: true, Encryption: mirrorv1alpha1.Encryption{
			Recipients: []mirrorv1alpha1.Recipient{mirrorv1alpha1.Recipient(m.key.Recipient().String())},
		},
		Destination: mirrorv1alpha1.Destination{S3: mirrorv1alpha1.S3{
			Endpoint: m.front.Endpoint, Bucket: server.Bucket, ForcePathStyle: true, CABundle: string(m.front.CA),
			CredentialsSecretRef: mirrorv1alpha1.SecretRef{Name: name},
		}},
	}})
	return m
}

func systemSecret(name string, data map[string]string) *corev1.Secret {
	return &corev1.Secret{Namespace: harness.SystemNamespace, Name: name, StringData: data}
}

func createForTest(t *testing.T, o client.Object) {
	t.Helper()
	require.NoError(t, platform.Client.Create(t.Context(), o))
	t.Cleanup(func() { _ = platform.Client.Delete(context.Background(), o) })
}

// write stores a copy, and returns the annotation with which a Backup records it.
func (m *readOnlyMirror) write(t *testing.T, namespace string, snapshot []byte) (annotation string) {
	t.Helper()
	sums, err := artifact.Verify(t.Context(), bytes.NewReader(snapshot), artifact.Record{})
	require.NoError(t, err)
	name, err := mirror.NewName(mirror.Origin{
		Namespace: namespace, Application: harness.ReleaseName, UID: "uid", Checksum: sums.Checksum(), Created: time.Now(),
	})
	require.NoError(t, err)
	stored, err := m.bucket.Write(t.Context(), mirror.Request{
		Name: name, Snapshot: bytes.NewReader(snapshot), SizeBytes: sums.Size, Checksum: sums.Checksum(),
		Recipients: []age.Recipient{m.key.Recipient()},
	})
	require.NoError(t, err)
	records, err := json.Marshal([]map[string]any{{"mirror": m.name, "state": mirrorv1alpha1.StateCopied, "stored": stored}})
	require.NoError(t, err)
	return string(records)
}

func TestRestoreFromAMirror(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, "from-mirror", time.Hour, harness.Quick(1))
	c := stage.Login(t, tenant)
	require.NoError(t, harness.Write(ctx, c, "/registry", "good", 20))
	want, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	primary := backupThroughProxy(t, tenant, "b1")
	require.NoError(t, tenant.AwaitProof(ctx, "b1", backupsv1alpha1.VerificationStored, time.Minute))
	a := artifactsOf(t, tenant)
	m := newReadOnlyMirror(t, "fallback")
	annotate := func(name, value string) { a.patch(a.backup(), `{"metadata":{"annotations":{%q:%q}}}`, name, value) }
	record := m.write(t, tenant.Namespace, a.good)
	annotate(mirrorv1alpha1.AnnotationCopies, record)
	require.NoError(t, harness.Write(ctx, c, "/registry", "bad", 30))

	restore := func(job, backup string, options map[string]any, cause string) {
		t.Helper()
		_, err := tenant.Restore(ctx, job, backup, options)
		require.NoError(t, err)
		done, err := tenant.AwaitRestore(ctx, job, 2*time.Minute)
		require.NoError(t, err)
		if cause == "" {
			require.Nil(t, meta.FindStatusCondition(done.Status.Conditions, backupsv1alpha1.ConditionFromMirror))
			return
		}
		note := `BackupMirror "fallback", because the primary object ` + cause
		require.True(t, meta.IsStatusConditionTrue(done.Status.Conditions, backupsv1alpha1.ConditionFromMirror))
		require.Contains(t, done.Status.Message, note)
		_, report := reportOf(t, tenant, job)
		require.Contains(t, report, note)
	}
	requireRestored := func() {
		t.Helper()
		got, err := harness.ReadKeys(ctx, stage.Login(t, tenant))
		require.NoError(t, err)
		require.Empty(t, want.Diff(got))
	}

	t.Log("a corrupt object, and no key or the wrong one")
	a.put(a.good[:len(a.good)/2])
	annotate(backupsv1alpha1.AnnotationNextVerification, "now")
	require.NoError(t, tenant.AwaitProof(ctx, "b1", backupsv1alpha1.VerificationFailed, time.Minute))
	a.requireRefused(backupsv1alpha1.ReasonMirrorKeyRequired, "create secret generic fallback-identity", "was not changed")
	older, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	identity := systemSecret("fallback-identity", map[string]string{mirrorv1alpha1.IdentityKey: older.String()})
	createForTest(t, identity)
	a.requireRefused(backupsv1alpha1.ReasonMirrorKeyRequired)
	a.patch(identity, `{"stringData":{%q:%q}}`, mirrorv1alpha1.IdentityKey, older.String()+"\n"+m.key.String())

	t.Log("a tenant points the Backup at another tenant's copy, and at another snapshot")
	annotate(mirrorv1alpha1.AnnotationCopies, m.write(t, "another-tenant", a.good))
	a.requireRefused(backupsv1alpha1.ReasonArtifactTruncated)
	annotate(mirrorv1alpha1.AnnotationCopies, m.write(t, tenant.Namespace, snapshotOf(t, c)))
	a.requireRefused(backupsv1alpha1.ReasonArtifactTruncated, "another snapshot than the Backup's")
	annotate(mirrorv1alpha1.AnnotationCopies, record)

	t.Log("Replace is refused before the download if the primary store takes no writes")
	repair := primary.Inject(envs3.Fault{
		Match: func(r *http.Request) bool { return r.Method == http.MethodPut }, Status: http.StatusForbidden, Code: "AccessDenied",
	})
	downloads := countRequests(m.front, "GET ", mirror.DataSuffix)
	a.requireRefused(backupsv1alpha1.ReasonObjectForbidden, "must be writable")
	require.Equal(t, downloads, countRequests(m.front, "GET ", mirror.DataSuffix))
	repair()

	t.Log("Live, of a Backup that verification found corrupt")
	restore("live", "b1", map[string]any{"method": "Live", "prefix": "/registry/"}, "is corrupt")
	requireRestored()
	require.Contains(t, eventNote(t, tenant.Namespace, backupsv1alpha1.ReasonPrimaryUnusable), "is corrupt")

	t.Log("Replace, of an imported Backup whose primary object never existed")
	require.NoError(t, harness.Write(ctx, c, "/registry", "bad", 5))
	original := a.backup()
	imported := &backupsv1alpha1.Backup{Spec: original.Spec, Status: original.Status,
		Namespace: tenant.Namespace, Name: "imported", Labels: map[string]string{backupsv1alpha1.LabelImported: "true"},
		Annotations: map[string]string{mirrorv1alpha1.AnnotationCopies: record}}
	imported.Status.Phase = backupsv1alpha1.BackupReady
	imported.Status.Conditions = nil
	imported.Status.Artifact.URI = strings.TrimSuffix(imported.Status.Artifact.URI, ".db") + "-absent.db"
	require.NoError(t, platform.Client.Create(ctx, imported))
	restore("replace", "imported", nil, "is missing")
	require.Contains(t, requireHealthy(t, tenant).Spec.Bootstrap.Restore.Source.S3.Endpoint, primary.Endpoint)
	requireRestored()

	t.Log("a repaired object is used again")
	a.put(a.good)
	restore("repaired", "b1", map[string]any{"dryRun": true}, "")

	for _, request := range m.front.Requests() {
		require.Regexp(t, "^(GET|HEAD) ", request, "a restore writes nothing to a mirror")
		require.NotContains(t, request, "/another-tenant/")
	}
	secrets := &corev1.SecretList{}
	require.NoError(t, platform.Client.List(ctx, secrets, client.InNamespace(tenant.Namespace)))
	require.NotEmpty(t, secrets.Items)
	for _, secret := range secrets.Items {
		for _, value := range secret.Data {
			require.False(t, bytes.Contains(value, []byte(m.secretKey)) || bytes.Contains(value, []byte(m.key.String())), secret.Name)
		}
	}
}
