package opsrequest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// A restore that has found wrong data and cannot roll back leaves a cluster with a quorum, and keeps its fence.
func TestAMigrationDistrustsTheClusterThatItsRestoreLeftFenced(t *testing.T) {
	request := &opsv1alpha1.EtcdOpsRequest{Namespace: tenant, Name: "move", UID: "move"}
	request.Spec.Type = opsv1alpha1.StorageMigration
	request.Spec.ClusterRef.Name = "etcd"
	request.Spec.BackupClassName = "etcd-s3"
	request.Spec.StorageMigration = &opsv1alpha1.StorageMigrationSpec{StorageClassName: "fast"}
	request.Status.Phase = opsv1alpha1.Failed
	request.Status.StartedAt = new(metav1.NewTime(noon))

	for _, c := range []struct {
		name    string
		fence   *lock.Fence
		hasData bool
	}{
		{name: "no fence", hasData: true},
		{name: "its own restore's fence", fence: &lock.Fence{Job: backupstrategy.SnapshotName(request)}},
		{name: "a later restore's fence", fence: &lock.Fence{Job: "later"}, hasData: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster := builder.Cluster(tenant, "etcd").WithClusterID("2").Build()
			cluster.CreationTimestamp = metav1.NewTime(noon.Add(time.Minute))
			cluster.Annotations = map[string]string{backupsv1alpha1.AnnotationRestoredBy: "job"}
			f := emptyFakeCluster(t, cluster)
			f.restart()
			etcdLock, err := f.controller.Locks.Get(t.Context(), tenant, "etcd")
			require.NoError(t, err)
			etcdLock.Fence = c.fence
			require.NoError(t, f.controller.Locks.Save(t.Context(), etcdLock))

			state, _, err := f.controller.observe(t.Context(), request)

			require.NoError(t, err)
			require.Equal(t, c.hasData, state.HasData)
		})
	}
}
