package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

func TestAClusterWithoutASpecIsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.ops.off = true
	cluster := &unstructured.Unstructured{}
	cluster.SetGroupVersionKind(clusterspec.Kind)
	cluster.SetName("etcd")
	f.create(cluster, newBackup(), newJob("again"))
	before := f.cluster()
	require.NotContains(t, before.Object, "spec")

	job := f.finish("again")
	require.Equal(t, backupsv1alpha1.RestoreJobFailed, job.Status.Phase)
	t.Log(job.Status.Message)
	f.requireUntouched(before)
}
