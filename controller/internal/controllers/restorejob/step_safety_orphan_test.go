package restorejob

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// deleteJobDuringSafetySnapshot deletes the job "again" while its snapshot is in a phase, and has no Backup yet.
func (f *fixture) deleteJobDuringSafetySnapshot(phase etcdv1alpha2.EtcdSnapshotPhase) *checkpoint.SafetySnapshot {
	f.setupSingleMember("again")
	f.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase { return phase }
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool { return len(f.snapshots()) == 1 })
	f.ops.snapshots()
	require.Nil(f.t, f.backup("again"))
	require.NoError(f.t, f.admin.Delete(f.t.Context(), f.job("again")))
	return f.checkpoints()[0].Safety
}

func jobIsGone(job *backupsv1alpha1.RestoreJob) bool { return job == nil }

func TestACancelledSafetySnapshotIsDeletedAfterItsUploadHasEnded(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	safety := f.deleteJobDuringSafetySnapshot(etcdv1alpha2.SnapshotStarted)
	uploader := &corev1.Pod{
		Name:   "uploader",
		Labels: map[string]string{batchv1.JobNameLabel: safety.Snapshot + "-snapshot"},
		Spec:   corev1.PodSpec{Containers: []corev1.Container{{Name: "agent", Image: "agent"}}},
	}
	f.create(uploader)

	f.run("again", func(*backupsv1alpha1.RestoreJob) bool { return len(f.snapshots()) == 0 && f.holder() == "" })
	for range 5 {
		_, err := f.reconcileOnce("again")
		require.NoError(t, err)
	}
	require.NotNil(t, f.job("again"), "the job waits for the Pod")

	f.stored.Store(safety.Source.Key, true)
	require.NoError(t, f.admin.Delete(t.Context(), uploader, client.GracePeriodSeconds(0)))
	f.run("again", jobIsGone)
	require.Empty(t, f.storedKeys())
	require.Empty(t, f.checkpoints())
}

func TestTheSweepDeletesACancelledSafetySnapshotAfterAnOutage(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	safety := f.deleteJobDuringSafetySnapshot(etcdv1alpha2.SnapshotStarted)
	f.stored.Store(safety.Source.Key, true)
	f.storeHook = func(verb string) error { return store.Failed(verb, store.ErrUnavailable, "") }
	f.run("again", jobIsGone)
	require.Contains(t, f.drainEvents(), "the cancelled safety snapshot s3://")

	f.storeHook = nil
	f.sweepStaged()
	require.Empty(t, f.storedKeys())
	require.Empty(t, f.checkpoints())
}

func TestACompleteSafetySnapshotOfACancelledRestoreBecomesABackup(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	safety := f.deleteJobDuringSafetySnapshot(etcdv1alpha2.SnapshotComplete)
	f.stored.Store(safety.Source.Key, true)
	f.run("again", jobIsGone)
	require.NotNil(t, f.backup("again"))
	require.Equal(t, []any{safety.Source.Key}, f.storedKeys())
	require.Empty(t, f.checkpoints())
}

func TestASafetySnapshotWhoseBackupIsRefusedIsDeletedIfItsClusterRemains(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	safety := f.deleteJobDuringSafetySnapshot(etcdv1alpha2.SnapshotComplete)
	f.stored.Store(safety.Source.Key, true)
	f.failWrite = func(write string, _ client.Object) error {
		if write != "create Backup" {
			return nil
		}
		return apierrors.NewForbidden(schema.GroupResource{}, "again", errors.New("exceeded quota"))
	}

	f.run("again", jobIsGone)
	require.Empty(t, f.checkpoints())
	require.Empty(t, f.storedKeys())
}
