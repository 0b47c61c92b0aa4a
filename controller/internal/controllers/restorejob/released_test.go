package restorejob

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// lastRelease is the commit whose controller has written the samples.
const lastRelease = "7053cf8a"

// finishTakenOver runs the job of a sample to its end, and asserts that it leaves nothing behind.
func (f *fixture) finishTakenOver(ready string) {
	f.t.Helper()
	job := f.finish("again")
	require.Equal(f.t, ready, condition(job, "Ready"), job.Status.Message)
	require.Empty(f.t, f.checkpoints())
	require.Empty(f.t, f.stagedKeys())
	require.Empty(f.t, f.holder())
	require.Nil(f.t, f.suspended())
}

func TestAReplaceThatTheLastReleaseBeganFinishes(t *testing.T) {
	t.Parallel()
	for point, deletions := range map[string]int{"before-deletion": 1, "after-deletion": 0} {
		t.Run(point, func(t *testing.T) {
			t.Parallel()
			f := takeOverFrom(t, lastRelease, point)

			f.finishTakenOver("True/Succeeded")

			require.Equal(t, deletions, count(f.writes, "delete EtcdCluster"))
			require.True(t, f.clusterRecreated())
			require.False(t, f.startsFromSafety())
			f.deleteNamespace()
		})
	}
}

func TestARollbackThatTheLastReleaseBeganFinishes(t *testing.T) {
	t.Parallel()
	f := takeOverFrom(t, lastRelease, "rollback")
	f.failSeed(false)

	f.finishTakenOver("False/RolledBack")

	require.True(t, f.startsFromSafety())
	f.deleteNamespace()
}

func TestAReplaceWithoutQuorumThatTheLastReleaseBeganFinishes(t *testing.T) {
	t.Parallel()
	f := takeOverFrom(t, lastRelease, "no-quorum")
	f.ops.off = true
	f.runUntilDeleted("again")

	f.finishTakenOver("True/Succeeded")

	require.Empty(t, f.snapshots())
	f.requireKeptFor(72*time.Hour, "restore-no-quorum-data-etcd-af900")
	f.deleteNamespace()
}

// runUntilDeleted runs a job until it has deleted a cluster whose members are down, and then starts the operator.
func (f *fixture) runUntilDeleted(name string) {
	f.t.Helper()
	job := f.run(name, settled)
	require.False(f.t, job.Status.Phase.Terminal(), job.Status.Message)
	f.ops.off = false
}

// takeOverLive also starts an etcd that has the keys of the sample's snapshot.
func takeOverLive(t *testing.T, point string) (*fakeKamaji, *realEtcd) {
	t.Helper()
	f := takeOverFrom(t, lastRelease, point)
	keys := &realEtcd{Server: snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data")), wrote: func() {}}
	keys.fill(t, "good")
	_, err := keys.Put(t.Context(), "/a_kube/namespaces/ns", `{"metadata":{"uid":"1"}}`)
	require.NoError(t, err)
	keys.snapshot = snapshots.Of(t, keys.Server)
	f.keySync = &keysync.Runner{Opener: keys, DialKeySpace: keys.DialKeySpace}
	return f.dataStore(), keys
}

func TestALiveRestoreThatTheLastReleaseBeganFinishes(t *testing.T) {
	t.Parallel()
	k, keys := takeOverLive(t, "live")
	keys.fill(t, "bad")

	k.runUntilReason("again", backupsv1alpha1.ReasonWaking)
	apiServers := &appsv1.ReplicaSet{}
	require.NoError(t, k.admin.Get(t.Context(), client.ObjectKey{Namespace: k.ns, Name: "kube-1"}, apiServers))
	k.pod(apiServers, apiServers.Spec.Template.Labels, true)
	k.finishTakenOver("True/Succeeded")

	require.Equal(t, 300, keys.count(t, "good"))
	require.Equal(t, int32(2), *k.controlPlane(k.ns).Spec.ControlPlane.Deployment.Replicas)
	k.deleteNamespace()
}

func TestAnUndeleteThatTheLastReleaseBeganFinishes(t *testing.T) {
	t.Parallel()
	k, keys := takeOverLive(t, "undelete")
	_, err := keys.Delete(t.Context(), "/a_kube/namespaces/ns")
	require.NoError(t, err)

	k.finishTakenOver("True/Succeeded")

	namespace, err := keys.Get(t.Context(), "/a_kube/namespaces/ns")
	require.NoError(t, err)
	require.Len(t, namespace.Kvs, 1)
	require.NotContains(t, k.writes, "patch TenantControlPlane")
	k.deleteNamespace()
}
