package restorejob

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

func (f *fixture) counted(result string) int {
	return int(testutil.ToFloat64(metrics.RestoreJobs.WithLabelValues(f.ns, result)))
}

func TestRestoresThatChangedNothingAreNotCountedAsFailed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("deleted")
	f.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase { return etcdv1alpha2.SnapshotStarted }
	f.run("deleted", func(*backupsv1alpha1.RestoreJob) bool { return len(f.snapshots()) == 1 })
	require.NoError(t, f.admin.Delete(t.Context(), f.job("deleted")))
	f.run("deleted", func(j *backupsv1alpha1.RestoreJob) bool { return j == nil })

	f.create(newJob("dry-run"))
	f.setOptions("dry-run", map[string]any{"dryRun": true, "storageClassName": "missing"})
	require.Equal(t, backupsv1alpha1.RestoreJobFailed, f.finish("dry-run").Status.Phase)

	require.Zero(t, f.counted(metrics.Failed))
	require.Equal(t, 2, f.counted(metrics.Refused))
}

func TestARestoreThatLeftNoClusterIsCountedAsFailed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.failSeed(true)
	require.Equal(t, metrics.Outage, metrics.EffectOfFailedRestore(f.finish("again")))
	require.Equal(t, 1, f.counted(metrics.Failed))
}
