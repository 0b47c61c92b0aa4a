package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
)

func TestAClusterThatIsDeletedDuringItsSafetySnapshotIsNotCalledAnother(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	g.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase { return "" }
	g.when("again", backupsv1alpha1.ReasonSnapshotRunning)
	require.NoError(t, g.admin.Delete(t.Context(), g.cluster()))
	g.await(func() bool { return g.cluster() == nil })
	job := g.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Stalled"), job.Status.Message)
	require.Contains(t, job.Status.Message, "the EtcdCluster was deleted")
	require.Contains(t, job.Status.Message, "There is no EtcdCluster")
	require.NotContains(t, job.Status.Message, "another")
	require.NotContains(t, job.Status.Message, "was not changed")
}

func TestNoMessageSpeaksOfAClusterThatIsNotThere(t *testing.T) {
	for _, c := range decideCases() {
		if s := with(c.seen, func(s *state.Observed) { s.Cluster = nil }); state.Reversible(s) {
			require.NotContains(t, Decide(s).Message, "was not changed", c.name)
		}
	}
}
