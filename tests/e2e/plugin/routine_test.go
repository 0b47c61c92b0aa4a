package plugin

import (
	"context"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// createClassWith copies the example's BackupClass with another value of one parameter, and returns the copy's name.
func createClassWith(t *testing.T, name, parameter, value string) string {
	t.Helper()
	class := &backupsv1alpha1.BackupClass{}
	require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKey{Name: "etcd-s3"}, class))
	class.ObjectMeta = metav1.ObjectMeta{Name: name}
	class.Spec.Strategies[0].Parameters[parameter] = value
	require.NoError(t, platform.Client.Create(t.Context(), class))
	t.Cleanup(func() { require.NoError(t, platform.Client.Delete(context.Background(), class)) })
	return name
}

// One etcd goes through the work of an ordinary month, because starting one is most of the cost.
func TestAuditAndKeyRotation(t *testing.T) {
	const namespace = "routine"
	stage.Tenant(t, platform, namespace, time.Hour, map[string]any{"replicas": 1})
	stage.Controller(t, platform)
	// "check" refuses the store on loopback, so the Plan, which never runs, has a class with another address.
	createYearlyPlan(t, namespace, createClassWith(t, "routine-plan", "endpoint", "https://store.invalid"))
	tested := createClassWith(t, "routine-tested", "proof.level", "Restorable")
	admin(t, namespace).exits(0, "backup", "--name", "untested", "--class", "etcd-s3", "--wait")
	admin(t, namespace).exits(0, "backup", "--name", "first", "--class", tested, "--wait")

	t.Run("verify", func(t *testing.T) {
		r := admin(t, namespace).exits(0, "verify", "first", "--timeout", "5m")
		t.Log(r)
		require.Regexp(t, `Backup first restores:\n  verified at .*\n  etcd .* started from the snapshot`, r.stdout)
		tenantUser(t, namespace).exits(4, "verify", "first")
		require.Contains(t, admin(t, namespace).exits(1, "verify", "untested").stderr, "proof.level=Stored")
	})
	t.Run("restores", func(t *testing.T) {
		u := tenantUser(t, namespace)
		u.exits(0, "restore", "first", "--name", "back", "--yes")
		u.shows(0, "restores", `BY\nback .* the whole etcd +first +Succeeded +system:serviceaccount:routine:tenant-user\n$`)
		// Both manual Backups may be of the same second.
		u.shows(0, "status", `Recovery point: .* from Backup (first|untested)\nNewest Backup: +back,`,
			`Last good Backup: +(first|untested),`,
			`Last test restore: +Passed, .* of Backup first`)
		u.shows(0, "backups", `back +Safety for back `, `first +Manual `)
	})
	t.Run("check tries a changed key at once", func(t *testing.T) {
		secret := &corev1.Secret{}
		key := client.ObjectKey{Namespace: namespace, Name: "etcd-backup-credentials"}
		require.NoError(t, platform.Client.Get(t.Context(), key, secret))
		checkWith := func(secretKey string) string {
			secret.Data[etcdv1alpha2.SecretAccessKeyKey] = []byte(secretKey)
			require.NoError(t, platform.Client.Update(t.Context(), secret))
			// Other checks fail here, because the store is on loopback.
			return admin(t, namespace).exits(3, "check", "-n", namespace, "-o", "json").stdout
		}

		require.Regexp(t, `cannot read Backup .*the credentials are not accepted`, checkWith("wrong"))
		require.NotRegexp(t, `cannot read Backup|could not be tested`, checkWith(platform.S3.SecretKey))
	})
	t.Run("a damaged Backup does not restore", func(t *testing.T) {
		backup := &backupsv1alpha1.Backup{}
		require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: "first"}, backup))
		key, _ := platform.S3.Key(backup.Status.Artifact.URI)
		require.NoError(t, platform.S3.Put(t.Context(), key, make([]byte, backup.Status.Artifact.SizeBytes), nil))

		require.Contains(t, admin(t, namespace).exits(3, "verify", "first", "--timeout", "5m").stderr, "does not restore")
	})
	t.Run("import reports a refusal", func(t *testing.T) {
		u := admin(t, namespace).with("AWS_ACCESS_KEY_ID="+platform.S3.AccessKey, "AWS_SECRET_ACCESS_KEY="+platform.S3.SecretKey)
		backup := &backupsv1alpha1.Backup{}
		require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: "untested"}, backup))
		key, _ := platform.S3.Key(backup.Status.Artifact.URI)
		require.NoError(t, platform.S3.Put(t.Context(), path.Dir(key)+"/noise-1.db", []byte("noise"), nil))

		require.Contains(t, u.exits(3, "import", "--class", "etcd-s3", "-n", namespace).stdout, " 1 refused")
	})
}
