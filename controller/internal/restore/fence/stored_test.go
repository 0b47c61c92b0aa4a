package fence

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestAStoredFenceStaysAsLongAsItsLease(t *testing.T) {
	sample, err := os.ReadFile("../../../api/testdata/format-9/namespace.yaml")
	require.NoError(t, err)
	stored := &corev1.Namespace{}
	require.NoError(t, yaml.UnmarshalStrict(sample, stored))

	lease := &coordinationv1.Lease{}
	lease.Namespace = stored.Name
	lease.Name = lock.Name("etcd")
	lease.Labels = map[string]string{lock.LabelFence: lock.LabelFenceValue}
	lease.Annotations = map[string]string{
		lock.AnnotationApplication: "etcd",
		lock.AnnotationFenceJob:    "undo",
		lock.AnnotationFenceSource: "http://store.example/backups/tenant-a/etcd/nightly.prepared-1f0c.db",
	}
	cluster := fake.NewClientBuilder().WithObjects(stored.DeepCopy(), lease).Build()
	annotationsAfterSync := func() map[string]string {
		require.NoError(t, Sync(t.Context(), deps.Uncached{Reader: cluster}, cluster, stored.Name))
		synced := &corev1.Namespace{}
		require.NoError(t, cluster.Get(t.Context(), client.ObjectKeyFromObject(stored), synced))
		return synced.Annotations
	}

	require.Equal(t, stored.Annotations, annotationsAfterSync())
	require.NoError(t, cluster.Delete(t.Context(), lease))
	require.Equal(t, map[string]string{"owner": "team-a"}, annotationsAfterSync())
}
