package restorejob

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// lastRelease is the commit whose controller has written the samples.
const lastRelease = "4b81cf3f"

// A failed restore keeps its checkpoint, which can be the only copy of the cluster's spec. Saving a checkpoint encodes
// the cluster again and keeps its digest, so today's JSON encoder must produce the bytes that the release has hashed.
func TestStoredCheckpointsOpenAndCanBeSavedAgain(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*/*.yaml")
	require.NoError(t, err)
	opened := map[string]int{}
	for _, file := range files {
		var objects map[string]json.RawMessage
		require.NoError(t, yaml.Unmarshal(snapshots.ReadFile(t, file), &objects))
		for key, object := range objects {
			(&fixture{t: t}).requireRoundTrip(key, object)
			if strings.HasPrefix(key, "configmaps/"+controllerNamespace+"/") {
				requireCheckpointSurvivesSave(t, object)
				opened[filepath.Base(filepath.Dir(file))]++
			}
		}
	}
	require.Equal(t, map[string]int{"d325007": 1, "kept": 2, lastRelease: 6}, opened)
}

func requireCheckpointSurvivesSave(t *testing.T, configMap []byte) {
	t.Helper()
	stored := &corev1.ConfigMap{}
	require.NoError(t, json.Unmarshal(configMap, stored))
	c := fake.NewClientBuilder().WithObjects(stored).Build()
	store := &checkpoint.Store{Client: c, Reader: deps.Uncached{Reader: c}, Namespace: controllerNamespace}
	job := types.UID(strings.TrimPrefix(stored.Name, checkpoint.Name("")))

	before, err := store.Get(t.Context(), job)
	require.NoError(t, err)
	require.Contains(t, before.Cluster, "spec", stored.Name)
	require.NoError(t, store.Save(t.Context(), before))

	after, err := store.Get(t.Context(), job)
	require.NoError(t, err)
	require.Equal(t, before.Cluster, after.Cluster)
}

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
	f.requireKeptFor(72*time.Hour, "restore-no-quorum-data-etcd-1adb0")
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
