package backuprestore

import (
	"crypto/sha256"
	"fmt"
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	corev1 "k8s.io/api/core/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func etcdOf(tenant *harness.Tenant) corev1.TypedLocalObjectReference {
	group := backupsv1alpha1.DefaultApplicationGroup
	return corev1.TypedLocalObjectReference{APIGroup: &group, Kind: backupsv1alpha1.EtcdApplicationKind, Name: tenant.EtcdName()}
}

// An intact snapshot is refused if the controller or the cluster cannot take it.
func TestIncompatibleSnapshotsDoNotAffectTheCluster(t *testing.T) {
	controller := stage.Controller(t, platform)
	a := etcd35Artifacts(t)
	controller.Stop(10 * time.Second)
	t.Run("not enough scratch space", func(t *testing.T) {
		a.t = t
		stage.Controller(t, platform, "--scratch-limit=1Mi")
		a.requireRefused(backupsv1alpha1.ReasonScratchTooSmall, "the limit is 1048576")
	})
	stage.Controller(t, platform)
	t.Run("a snapshot of 3.5 is restored", func(t *testing.T) {
		a.t = t
		a.requireRestores(t)
	})
	a.recreateWithAuth(t)
	snapshot36 := snapshots.Take(t, snapshots.V36, snapshots.Plain)
	a.runCases(t, a.incompatibleCases(snapshots.ReadFile(t, snapshot36)))
}

// etcd35Artifacts returns a tenant that runs etcd 3.5, with a valid Backup.
func etcd35Artifacts(t *testing.T) *artifacts {
	t.Helper()
	values := harness.Quick(1)
	values["version"] = "3.5.37"
	tenant := stage.Tenant(t, platform, "incompatible", time.Hour, values)
	c := stage.Login(t, tenant)
	require.NoError(t, harness.Write(t.Context(), c, "/registry", "good", 20))
	stage.Backup(t, tenant, "b1")
	return artifactsOf(t, tenant)
}

// requireRestores restores the Backup, given an operator and a controller that support its version.
func (a *artifacts) requireRestores(t *testing.T) {
	t.Helper()
	ctx := t.Context()
	old := a.cluster()
	c := stage.Login(t, a.tenant)
	want, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	require.NoError(t, harness.Write(ctx, c, "/registry", "bad", 10))
	require.NoError(t, harness.Write(ctx, c, "/later", "bad", 10))
	// A safety snapshot would remain in the bucket, which must contain only the Backup's object.
	_, err = a.tenant.Restore(ctx, "supported", "b1", map[string]any{"safetySnapshot": false})
	require.NoError(t, err)
	_, err = a.tenant.AwaitRestore(ctx, "supported", time.Minute)
	require.NoError(t, err)
	now := requireHealthy(t, a.tenant)
	require.NotEqual(t, old.UID, now.UID)
	require.Equal(t, old.Spec.Version, now.Spec.Version)
	got, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
	status, err := c.Status(ctx, c.Endpoints()[0])
	require.NoError(t, err)
	require.Equal(t, old.Spec.Version, status.Version, "the version that etcd reports")
	require.Greater(t, status.Header.Revision, int64(len(want)+20), "the revision does not go back")
}

// recreateWithAuth recreates the cluster with auth enabled: spec.auth is immutable, and the chart does not set it.
func (a *artifacts) recreateWithAuth(t *testing.T) {
	t.Helper()
	require.NoError(t, platform.Client.Create(t.Context(), &corev1.Secret{
		Namespace: a.tenant.Namespace, Name: "root",
		StringData: map[string]string{"username": "root", "password": "changed since"},
	}))
	recreate(t, a.tenant, func(c *etcdv1alpha2.EtcdCluster) {
		c.Spec.Bootstrap = nil
		c.Spec.Auth = &etcdv1alpha2.AuthSpec{Enabled: true, RootCredentialsSecretRef: &corev1.LocalObjectReference{Name: "root"}}
	})
}

// replaceSnapshot replaces the Backup's object and updates its recorded size and checksum.
func (a *artifacts) replaceSnapshot(content []byte) {
	a.t.Helper()
	a.put(content)
	a.patch(a.backup(), `{"status":{"artifact":{"sizeBytes":%d,"checksum":"sha256:%x"}}}`, len(content), sha256.Sum256(content))
}

// snapshotWithAuth returns a snapshot of an etcd 3.5 with auth enabled and the given root password.
func snapshotWithAuth(t *testing.T, password string) []byte {
	t.Helper()
	ctx := t.Context()
	s, err := etcdserver.Start(ctx, filepath.Join(platform.Bin, "etcd-3.5.37"), filepath.Join(t.TempDir(), "data"))
	require.NoError(t, err)
	defer s.Stop()
	_, err = s.UserAdd(ctx, "root", password)
	require.NoError(t, err)
	_, err = s.RoleAdd(ctx, "root")
	require.NoError(t, err)
	_, err = s.UserGrantRole(ctx, "root", "root")
	require.NoError(t, err)
	_, err = s.AuthEnable(ctx)
	require.NoError(t, err)
	root, err := clientv3.New(clientv3.Config{Endpoints: s.Endpoints(), Username: "root", Password: password, Logger: zap.NewNop()})
	require.NoError(t, err)
	defer func() { _ = root.Close() }()
	return snapshotOf(t, root)
}

// snapshotOf returns a snapshot streamed directly from etcd.
func snapshotOf(t *testing.T, c *clientv3.Client) []byte {
	t.Helper()
	snapshot, err := c.Snapshot(t.Context())
	require.NoError(t, err)
	defer func() { _ = snapshot.Close() }()
	content, err := io.ReadAll(snapshot)
	require.NoError(t, err)
	return content
}

// incompatibleCases returns cases in which an intact snapshot is incompatible with the cluster. snapshot36 is from etcd 3.6.
func (a *artifacts) incompatibleCases(snapshot36 []byte) []refusalCase {
	restore := func() { a.replaceSnapshot(a.good) }
	return []refusalCase{
		{"a 3.6 snapshot onto 3.5", backupsv1alpha1.ReasonVersionUnsupported, []string{"the snapshot is from etcd 3.6", "spec.version is 3.5.37"},
			func() { a.replaceSnapshot(snapshot36) }, restore},
		{"auth on with another password", backupsv1alpha1.ReasonPasswordWrong, []string{`"root"`}, func() {
			a.replaceSnapshot(snapshotWithAuth(a.t, "previous"))
		}, restore},
		{"auth off, and spec.auth on", backupsv1alpha1.ReasonAuthMismatch, []string{"spec.auth is on"}, func() {}, func() {}},
	}
}

// runCases runs each case against the live cluster.
func (a *artifacts) runCases(t *testing.T, cases []refusalCase) {
	t.Helper()
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			a.t = t
			c.setUp()
			a.requireRefused(c.reason, c.messages...)
			c.tearDown()
		})
	}
}

// otherTenantCase points the Backup at another tenant's object, which is intact and readable with the same credentials.
func (a *artifacts) otherTenantCase(uri string) refusalCase {
	key := "example/other-tenant/etcd/theirs.db"
	return refusalCase{"another tenant's object", backupsv1alpha1.ReasonDestinationMismatch, []string{fmt.Sprintf("key is %q", key)}, func() {
		require.NoError(a.t, platform.S3.Put(a.t.Context(), key, a.good, nil))
		a.patch(a.backup(), `{"status":{"artifact":{"uri":"s3://%s/%s"}}}`, platform.S3.Bucket, key)
	}, func() { a.patch(a.backup(), `{"status":{"artifact":{"uri":%q}}}`, uri) }}
}
