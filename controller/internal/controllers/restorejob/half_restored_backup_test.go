package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestReplaceStartsNoControlPlaneThatIsHalfRestoredInTheBackup(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	backup := newBackup()
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = backupstrategy.EncodeControlPlanes([]backupstrategy.ManifestControlPlane{
		{Namespace: g.ns + "-a", Name: "kube", DataStoreSchema: "a_kube", HalfRestored: true},
		{Namespace: g.ns + "-b", Name: "kube", DataStoreSchema: "b_kube"},
	})
	g.create(newRelease(), backup)
	g.apply(chartCluster(g.ns, true))
	g.ops.up()
	k := g.dataStore()
	half, _ := k.planeOf("a", 2)
	complete, _ := k.planeOf("b", 1)
	g.create(newJob("r"))

	g.run("r", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, backupsv1alpha1.ConditionDeleted) != "" })
	require.Zero(t, *k.read(half).Spec.ControlPlane.Deployment.Replicas, "it is stopped before the cluster is deleted")
	job := g.finish("r")
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
	require.Contains(t, job.Status.Message, "left scaled to zero: "+half+"/kube")
	require.Zero(t, *k.read(half).Spec.ControlPlane.Deployment.Replicas)
	require.Contains(t, k.read(half).Annotations, backupsv1alpha1.AnnotationHalfRestored)
	require.Contains(t, k.read(half).Annotations, kamajiPaused)
	require.Equal(t, int32(1), *k.read(complete).Spec.ControlPlane.Deployment.Replicas)
	require.Empty(t, k.read(complete).Annotations)
}
