package restorejob

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// targetRecorder keeps the last target that a fake change log was asked for.
type targetRecorder struct {
	fakeLogOfDeletion
	last changelog.Target
}

func (r *targetRecorder) Resolve(
	ctx context.Context, restore verifier.Restore, source location.Source, prefix string, target changelog.Target,
	heads verifier.Heads, each func(changelog.Revision) error,
) (location.LogPoint, error) {
	r.last = target
	return r.fakeLogOfDeletion.Resolve(ctx, restore, source, prefix, target, heads, each)
}

// newHeldSuccessor returns an empty control plane that a rebuild has stopped. The Backup has its predecessor below /old/.
func newHeldSuccessor(t *testing.T) *incident {
	t.Helper()
	in := newIncident(t)
	volumeOf := func(claim string) string {
		return `{"metadata":{"uid":"` + claim + `"},"spec":{"claimRef":{"namespace":"shop","name":"` + claim + `"}}}`
	}
	const plain = `{"metadata":{"uid":"1"}}`
	for key, value := range map[string]string{
		"clusterroles/cluster-admin": plain, "configmaps/kube-system/settings": plain,
		"minions/worker": plain, "csinodes/worker": plain, "leases/kube-node-lease/worker": plain, "volumeattachments/csi-1": plain,
		"persistentvolumes/pvc-1": volumeOf("lost"), "persistentvolumes/pvc-2": volumeOf("kept"),
	} {
		_, err := in.keys.Put(t.Context(), "/old/"+key, value)
		require.NoError(t, err)
	}
	in.keys.snapshot = snapshots.Of(t, in.keys.Server)
	_, err := in.keys.Delete(t.Context(), "/", clientv3.WithPrefix())
	require.NoError(t, err)

	backup := in.backup("good")
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = backupstrategy.ControlPlanes{
		{Namespace: in.controlPlaneNS, Name: "kube", UID: "predecessor", DataStoreSchema: "old"},
	}.Encode()
	require.NoError(t, in.admin.Update(t.Context(), backup))

	disk := &corev1.PersistentVolumeClaim{Namespace: in.ns, Name: "pvc-2"}
	disk.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	disk.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	in.create(disk)

	scaler := kamaji.Scaler{Client: in.admin, Reader: deps.Uncached{Reader: in.admin}, Job: "requester"}
	controlPlane, err := scaler.Get(t.Context(), in.controlPlaneNS+"/kube")
	require.NoError(t, err)
	require.NoError(t, scaler.Hold(t.Context(), controlPlane, "predecessor", 2))
	return in
}

func TestADeletedApplicationReturnsWithoutItsMachinesAndNamesTheClaimsWithoutDisks(t *testing.T) {
	t.Parallel()
	in := newHeldSuccessor(t)
	log := &targetRecorder{fakeLogOfDeletion: fakeLogOfDeletion{schema: "old"}}
	in.changeLogs = log

	in.start(noSafety + `,"fromPrefix":"old","controlPlaneUID":"predecessor","recoveryTime":"latest"`)
	job := in.end()

	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Contains(t, job.Status.Message, "Cozystack has no disk for 1 claim: shop/lost. ")
	require.NotContains(t, job.Status.Message, "of a predecessor")
	require.WithinDuration(t, now.Add(-time.Millisecond), log.last.Time, 0, "the moment before Kamaji deleted the keys")
	written, err := in.keys.Get(t.Context(), "/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	require.NoError(t, err)
	var keys []string
	for _, kv := range written.Kvs {
		keys = append(keys, string(kv.Key))
	}
	require.Equal(t, []string{
		"/a_kube/clusterroles/cluster-admin", "/a_kube/configmaps/kube-system/settings",
		"/a_kube/persistentvolumes/pvc-1", "/a_kube/persistentvolumes/pvc-2",
	}, keys)
}

func TestAHeldSuccessorStaysStoppedIfTheKeysAreOfAnotherControlPlane(t *testing.T) {
	t.Parallel()
	in := newHeldSuccessor(t)

	in.start(noSafety + `,"fromPrefix":"old","controlPlaneUID":"another"`)
	job := in.finish("r")

	require.Equal(t, "False/"+backupsv1alpha1.ReasonControlPlaneNotInBackup, condition(job, "Ready"), job.Status.Message)
	require.Zero(t, in.replicas())
	require.Contains(t, in.controlPlane(in.controlPlaneNS).Annotations, backupsv1alpha1.AnnotationAwaitsDataOf)
}

func TestAHeldSuccessorCanGetASafetySnapshotOfItsEmptyPrefix(t *testing.T) {
	t.Parallel()
	in := newHeldSuccessor(t)

	in.start(`"fromPrefix":"old","controlPlaneUID":"predecessor"`)
	job := in.end()

	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
}
