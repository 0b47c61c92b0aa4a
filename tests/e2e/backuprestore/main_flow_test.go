package backuprestore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// After a restore, an application's own etcd has exactly the data that was backed up.
func TestBackUpDamageRestore(t *testing.T) {
	controller := stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := stage.Application(t, platform, "main-job")
	old, err := tenant.Cluster(ctx)
	require.NoError(t, err)
	c := stage.Login(t, tenant)
	require.NoError(t, harness.Write(ctx, c, "/registry", "good", 20))
	want, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)

	job := stage.Backup(t, tenant, "b1")
	require.NotNil(t, job.Status.StartedAt)
	require.NotNil(t, job.Status.CompletedAt)
	backup := &backupsv1alpha1.Backup{}
	require.NoError(t, platform.Client.Get(ctx, types.NamespacedName{Namespace: tenant.Namespace, Name: job.Status.BackupRef.Name}, backup))
	require.Equal(t, backupsv1alpha1.BackupReady, backup.Status.Phase)
	require.Empty(t, backup.OwnerReferences, "deleting a job must never delete its Backup")
	require.Equal(t, old.Spec.Version, backup.Spec.DriverMetadata[backupsv1alpha1.MetadataEtcdVersion],
		"the version was read from etcd, over TLS")
	require.Equal(t, old.Status.ClusterID, backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterID])
	require.NotEmpty(t, backup.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision])

	require.NoError(t, harness.Write(ctx, c, "/registry", "bad", 10))
	require.NoError(t, harness.Write(ctx, c, "/later", "bad", 10))
	_, err = tenant.Restore(ctx, "r1", "b1", nil)
	require.NoError(t, err)
	restore, err := tenant.AwaitRestore(ctx, "r1", 2*time.Minute)
	require.NoError(t, err)
	require.Contains(t, restore.Status.Message, `Keep Secret "etcd-backup-credentials" until the Pod of member`)
	restored := requireHealthy(t, tenant)
	require.NotEqual(t, old.UID, restored.UID)
	require.NotEqual(t, old.Status.ClusterID, restored.Status.ClusterID)
	got, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
	stage.RequireActions(t, controller, restore, `restore of Backup "b1"`,
		"Suspend HelmRelease main-job/kubernetes-prod", "Delete EtcdCluster main-job/kubernetes-prod-etcd",
		"Resume HelmRelease main-job/kubernetes-prod")
	stage.RequireActions(t, controller, restore, "no longer needs it", "Delete s3://")
	requireCredentialsProtected(t, tenant)
}

// requireCredentialsProtected checks that the Secret with which the restored member read its snapshot is protected from accidental
// deletion, and that other Secrets are not.
func requireCredentialsProtected(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	ctx := t.Context()
	secret := func(name string) *corev1.Secret {
		return &corev1.Secret{Namespace: tenant.Namespace, Name: name}
	}
	used := secret("etcd-backup-credentials")
	var err error
	require.Eventually(t, func() bool {
		err = platform.Client.Delete(ctx, used, client.DryRunAll)
		return err != nil
	}, time.Minute, harness.Poll,
		"admission sees a new Pod after a short delay")
	require.True(t, apierrors.IsForbidden(err), "%v", err)
	require.ErrorContains(t, err, "this Secret")
	require.NoError(t, platform.Client.Delete(ctx, secret(tenant.EtcdName()+"-server-tls"), client.DryRunAll))
	require.NoError(t, platform.Client.Patch(ctx, used,
		client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":{"cozy-etcd.io/allow-deletion":"true"}}}`))))
	require.NoError(t, platform.Client.Delete(ctx, secret("etcd-backup-credentials"), client.DryRunAll))
}
