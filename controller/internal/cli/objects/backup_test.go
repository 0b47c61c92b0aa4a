package objects_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
)

// fakeTenant has a Backup "nightly" in a fake S3 server, and the objects of a fake cluster.
type fakeTenant struct {
	t        *testing.T
	endpoint string
	requests atomic.Int32
	header   atomic.Pointer[http.Header] // of the last request
	backup   *backupsv1alpha1.Backup
	strategy *strategyv1alpha1.Etcd
	// restricted denies reading strategies and Secrets.
	restricted bool
}

func newFakeTenant(t *testing.T) *fakeTenant {
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_CA_BUNDLE"} {
		t.Setenv(name, "")
	}
	content, err := os.ReadFile(fakeSnapshot(t,
		defaultNamespace("/uid-1/"), configMap("/uid-1/configmaps/shop/c", "prod"), defaultNamespace("/uid-2/")))
	require.NoError(t, err)
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	f := &fakeTenant{t: t, strategy: &strategyv1alpha1.Etcd{Name: "s3"}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.requests.Add(1)
		f.header.Store(new(r.Header.Clone()))
		assert.Equal(t, "/bucket/tenant-a/nightly.db", r.URL.Path)
		named, err := os.ReadDir(temporary)
		assert.NoError(t, err)
		assert.Empty(t, named, "a download that has a name would be left behind if the process were killed now")
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
	}))
	t.Cleanup(server.Close)
	f.endpoint = server.URL
	f.strategy.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{
		Endpoint: f.endpoint, Bucket: "bucket", Key: "{{ .Application.metadata.namespace }}/", ForcePathStyle: true,
	}
	f.strategy.Spec.Template.Destination.S3.CredentialsSecretRef.Name = "credentials"
	d := backupstrategy.Destination{
		Endpoint: f.endpoint, Bucket: "bucket", Prefix: "tenant-a/", ForcePathStyle: true, CredentialsSecretName: "credentials",
	}
	f.backup, err = backupstrategy.NewBackup(backupstrategy.BackupRequest{
		Name: "nightly", Namespace: "tenant-a", Strategy: "s3", Destination: d, Snapshot: "nightly", TakenAt: metav1.Unix(1e9, 0),
		ApplicationRef: corev1.TypedLocalObjectReference{APIGroup: new(backupsv1alpha1.DefaultApplicationGroup), Kind: "Etcd", Name: "etcd"},
		Artifact: backupsv1alpha1.BackupArtifact{
			URI: d.URI("nightly"), SizeBytes: int64(len(content)), Checksum: fmt.Sprintf("sha256:%x", sha256.Sum256(content)),
		},
		Facts: backupstrategy.Facts{ControlPlanes: backupstrategy.ControlPlanes{
			{Namespace: "tenant-a", Name: "prod", DataStoreSchema: "uid-1"}, {Namespace: "tenant-a", Name: "test", DataStoreSchema: "uid-2"},
		}.Encode()},
	})
	require.NoError(t, err)
	return f
}

func (f *fakeTenant) run(code int, args ...string) result {
	f.t.Helper()
	class := &backupsv1alpha1.BackupClass{Name: "class"}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{{
		Application: backupsv1alpha1.ApplicationSelector{APIGroup: f.backup.Spec.ApplicationRef.APIGroup, Kind: "Etcd"},
		StrategyRef: f.backup.Spec.StrategyRef,
	}}
	secret := &corev1.Secret{
		Namespace: "tenant-a", Name: "credentials",
		Data: map[string][]byte{"AWS_ACCESS_KEY_ID": []byte("from-secret"), "AWS_SECRET_ACCESS_KEY": []byte("x")},
	}
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(class, secret, f.backup.DeepCopy(), f.strategy.DeepCopy()).
		WithInterceptorFuncs(interceptor.Funcs{
			Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
				if _, isBackup := o.(*backupsv1alpha1.Backup); f.restricted && !isBackup {
					return apierrors.NewForbidden(schema.GroupResource{}, key.Name, errors.New("denied"))
				}
				return c.Get(ctx, key, o, opts...)
			},
		}).Build()
	return runWith(f.t, c, code, append(args, "-n", "tenant-a")...)
}

func (f *fakeTenant) signedBy() string { return f.header.Load().Get("Authorization") }

func TestBackupIsReadWithTheUsersCredentials(t *testing.T) {
	f := newFakeTenant(t)
	assert.Contains(t, f.run(0, "get", "nightly", "cm/c", "--control-plane", "prod").stdout, "k: prod")
	assert.Contains(t, f.signedBy(), "Credential=from-secret/")
	assert.Contains(t, f.run(command.ExitUsage, "get", "backup/nightly", "cm/c").stderr, "tenant-a/prod, tenant-a/test")
	assert.Contains(t, f.run(command.ExitNotFound, "ls", "weekly").stderr, "management cluster")

	t.Setenv("AWS_ACCESS_KEY_ID", "ASIA0123456789ABCDEF")
	assert.Contains(t, f.run(command.ExitError, "ls", "nightly").stderr, "in the environment")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "x")
	t.Setenv("AWS_SESSION_TOKEN", "token")
	assert.Contains(t, f.run(0, "ls", "nightly").rows(), "tenant-a/prod configmaps shop 1")
	assert.Contains(t, f.signedBy(), "Credential=ASIA0123456789ABCDEF/")
	assert.Equal(t, "token", f.header.Load().Get("X-Amz-Security-Token"))

	f.backup.Status.Artifact.Checksum = fmt.Sprintf("sha256:%064d", 0)
	assert.Contains(t, f.run(command.ExitError, "ls", "nightly").stderr, "changed or damaged after the backup")

	name, err := mirror.NewName(mirror.Origin{
		Namespace: f.backup.Namespace, Application: "etcd", UID: "uid", Checksum: f.backup.Status.Artifact.Checksum, Created: time.Now(),
	})
	require.NoError(t, err)
	mirroring.SetCopy(f.backup, "offsite", mirror.Stored{Name: name})
	assert.Contains(t, f.run(command.ExitError, "ls", "nightly").stderr, `BackupMirror "offsite" has the copy`)
}

func TestAPrivateCAIsTrustedOnlyIfItIsGiven(t *testing.T) {
	f := newFakeTenant(t)
	proxy, err := envs3.StartTLSProxy(f.endpoint)
	require.NoError(t, err)
	defer proxy.Stop()
	file := filepath.Join(t.TempDir(), "ca.crt")
	require.NoError(t, os.WriteFile(file, proxy.CA, 0o600))

	assert.Contains(t, f.run(command.ExitError, "ls", "nightly", "--endpoint", proxy.Endpoint).stderr, "with --ca-bundle")
	assert.Contains(t, f.run(command.ExitUsage, "ls", "nightly", "--ca-bundle", file+".missing").stderr, "read the CA bundle")
	assert.Zero(t, f.requests.Load())
	f.run(0, "ls", "nightly", "--endpoint", proxy.Endpoint, "--ca-bundle", file)
	t.Setenv("AWS_CA_BUNDLE", file)
	f.run(0, "ls", "nightly", "--endpoint", proxy.Endpoint)
}

func TestEndpointThatATenantCanWriteGetsNoRequest(t *testing.T) {
	f := newFakeTenant(t)
	s3 := f.strategy.Spec.Template.Destination.S3

	s3.Endpoint = newFakeTenant(t).endpoint
	assert.Contains(t, f.run(command.ExitError, "ls", "nightly").stderr, "but strategy \"s3\" renders")
	f.run(command.ExitError, "ls", "nightly", "--endpoint", f.endpoint)

	s3.Endpoint = `{{ if .Application }}` + f.endpoint + `{{ end }}`
	assert.Contains(t, f.run(command.ExitError, "ls", "nightly").stderr, "from the tenant's values")

	f.restricted = true
	assert.Contains(t, f.run(command.ExitForbidden, "ls", "nightly").stderr, "pass it with --endpoint")
	assert.Contains(t, f.run(command.ExitForbidden, "ls", "nightly", "--endpoint", f.endpoint).stderr, "set AWS_ACCESS_KEY_ID")
	assert.Contains(t, f.run(command.ExitUsage, "ls", "nightly", "--endpoint", "s3.example").stderr, "no scheme")
	assert.Zero(t, f.requests.Load())

	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "x")
	f.run(0, "ls", "nightly", "--endpoint", f.endpoint)
}

func TestKeptDownloadIsReusedAndVerified(t *testing.T) {
	f := newFakeTenant(t)
	dir := filepath.Join(t.TempDir(), "kept")
	f.run(0, "ls", "nightly", "--download-dir", dir)
	requests := f.requests.Load()
	f.run(0, "get", "nightly", "cm/c", "--control-plane", "prod", "--download-dir", dir)
	assert.Equal(t, requests, f.requests.Load())

	files, err := filepath.Glob(filepath.Join(dir, "*"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	info, err := os.Stat(files[0])
	require.NoError(t, err)
	assert.Equal(t, os.FileMode(0o600), info.Mode())
	f.run(0, "diff", "nightly", files[0], "--control-plane", "prod")

	require.NoError(t, os.Rename(fakeSnapshot(t, defaultNamespace("/uid-1/")), files[0]))
	assert.Contains(t, f.run(command.ExitError, "ls", "nightly", "--download-dir", dir).stderr, "Delete the file")
}

func TestATenantIsToldWhatWorksWithoutTheKeyOfAPrivateStore(t *testing.T) {
	f := newFakeTenant(t)
	f.restricted = true
	d := backupstrategy.Destination{
		Endpoint: f.endpoint, Bucket: "bucket", Prefix: "tenant-a/~11111111-1111-1111-1111-111111111111/", CredentialsSecretName: "store",
	}
	var err error
	f.backup, err = backupstrategy.NewBackup(backupstrategy.BackupRequest{
		Name: "nightly", Namespace: "tenant-a", Strategy: "s3", Destination: d, Snapshot: "nightly", TakenAt: metav1.Unix(1e9, 0),
		ApplicationRef: f.backup.Spec.ApplicationRef, Artifact: backupsv1alpha1.BackupArtifact{URI: d.URI("nightly"), SizeBytes: 1},
	})
	require.NoError(t, err)

	for _, args := range [][]string{{"ls", "nightly"}, {"ls", "nightly", "--endpoint", f.endpoint}} {
		assert.Regexp(t, "only administrators can read.*restore and undelete work", f.run(command.ExitForbidden, args...).stderr)
	}
	assert.Zero(t, f.requests.Load())
}
