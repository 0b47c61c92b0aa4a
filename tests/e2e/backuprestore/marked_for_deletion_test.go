package backuprestore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// A Backup that is marked for deletion is deleted with its object, job and snapshot. A Backup that is deleted directly leaves its object.
func TestBackupMarkedForDeletionIsDeletedWithItsObject(t *testing.T) {
	controller := stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := stage.Application(t, platform, "removal")
	objects := map[string]string{}
	for _, name := range []string{"marked", "deleted"} {
		_, err := tenant.Backup(ctx, name)
		require.NoError(t, err)
		_, err = tenant.AwaitBackup(ctx, name, 2*time.Minute)
		require.NoError(t, err)
		backup := &backupsv1alpha1.Backup{}
		require.NoError(t, platform.Client.Get(ctx, types.NamespacedName{Namespace: tenant.Namespace, Name: name}, backup))
		objects[name], _ = platform.S3.Key(backup.Status.Artifact.URI)
	}
	at := func(o client.Object, name string) client.Object {
		o.SetNamespace(tenant.Namespace)
		o.SetName(name)
		return o
	}
	gone := func(o client.Object) bool {
		return apierrors.IsNotFound(platform.Client.Get(ctx, client.ObjectKeyFromObject(o), o))
	}
	job := &backupsv1alpha1.BackupJob{}
	require.NoError(t, platform.Client.Get(ctx, types.NamespacedName{Namespace: tenant.Namespace, Name: "marked"}, job))
	snapshot := at(&etcdv1alpha2.EtcdSnapshot{}, backupstrategy.SnapshotName(job))

	require.NoError(t, platform.Client.Delete(ctx, at(&backupsv1alpha1.Backup{}, "deleted")))
	marked := at(&backupsv1alpha1.Backup{}, "marked")
	require.NoError(t, platform.Client.Patch(ctx, marked,
		client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":{"`+backupsv1alpha1.AnnotationRemove+`":"true"}}}`))))
	require.Eventually(t, func() bool { return gone(marked) && gone(job) && gone(snapshot) }, time.Minute, harness.Poll)
	stage.RequireActions(t, controller, marked, backupsv1alpha1.AnnotationRemove, "Delete s3://", "Delete Backup removal/marked")
	require.NotContains(t, controller.LogTail(1<<24), "deleted BackupJob", "housekeeping is logged at the debug level")
	for name, want := range map[string]bool{"marked": false, "deleted": true} {
		exists, err := platform.S3.Exists(ctx, objects[name])
		require.NoError(t, err)
		require.Equal(t, want, exists, name)
	}
}
