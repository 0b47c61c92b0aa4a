package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func lostCases() []decideCase {
	lost := with(finished3(badPhase, broken), func(s *state.Observed) {
		s.Checkpoint, s.Release = nil, &observed.Release{Name: "etcd", Suspended: true, SuspendedByJob: true, Finalizer: true}
	})
	deleting := with(started(), func(s *state.Observed) { s.Cluster.Deleting, s.Job.Deleted = true, true })
	return []decideCase{
		{"AwaitPreviousCluster", "the record was removed after the deletion", deleting, statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForDeletion},
		{"RefuseDeletingCluster", "and it never ends", with(deleting, func(s *state.Observed) { s.Now = now.Add(2 * time.Hour) }), statemachine.Fail, "", backupsv1alpha1.ReasonClusterDeleting},
		{"ResumeOrphaned", "onto a cluster with data", with(lost, func(s *state.Observed) { s.Cluster = &observed.Cluster{UID: "old", ClusterID: "a1"} }), statemachine.Do, actionResume.Name, ""},
		{"LeaveOrphaned", "no cluster", with(lost, func(s *state.Observed) { s.Cluster = nil }), statemachine.Do, actionLeaveSuspended.Name, ""},
	}
}

// bereft is a restore whose record somebody removes while the former cluster is on its way out.
func (g *rig) bereft(job string) {
	g.t.Helper()
	g.tenant(job)
	g.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	g.when(job, backupsv1alpha1.ReasonWaitingForDeletion)
	store := &checkpoint.Store{Client: g.admin, Reader: g.admin, Namespace: ownNamespace}
	require.NoError(g.t, store.Delete(g.t.Context(), checkpoint.Name(g.job(job).UID)))
	_, err := g.once(job)
	require.NoError(g.t, err)
	require.Equal(g.t, "False/"+backupsv1alpha1.ReasonWaitingForDeletion, condition(g.job(job), "Ready"), "it is this restore that deletes the cluster")
	g.patchCluster(`{"metadata":{"finalizers":null}}`)
	g.await(func() bool { return g.cluster() == nil })
}

// Whoever clears the controller's namespace in the middle of a restore must not cost the tenant its etcd.
func TestARestoreWhoseRecordIsRemovedBeginsAnew(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.bereft("again")
	b := g.backup("good")
	b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterSpec] = `{"version":"3.6.11","replicas":3,"storage":{"size":"2Gi"}}`
	require.NoError(t, g.admin.Update(t.Context(), b))
	job := g.finish("again")
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
	require.Nil(t, g.suspended())
	require.Equal(t, []string{"tests/helm"}, g.helmRelease().GetFinalizers())
}

// Where it cannot, it lets go of the release, which could not be uninstalled otherwise, and says what is left.
func TestARestoreWhoseRecordIsRemovedLetsGoOfTheRelease(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.bereft("again")
	job := g.finish("again") // neither the Backup nor Helm has the cluster's spec here
	require.Equal(t, "True/"+backupsv1alpha1.ReasonSpecUnavailable, condition(job, "Stalled"))
	require.Contains(t, job.Status.Message, "was left suspended, because it would have created an empty cluster: create a new RestoreJob")
	require.Equal(t, true, g.suspended())
	require.Equal(t, []string{"tests/helm", backupsv1alpha1.UninstallFinalizer}, g.helmRelease().GetFinalizers())
}
