package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func ranCases() []decideCase {
	ran := func(name, verdict string, well bool, verb statemachine.Verb, reason string) decideCase {
		s := state.Observed{Now: now, Job: state.Job{Ran: true, EndReason: verdict, Succeeded: well, EndMessage: "as it was"}}
		return decideCase{"ResetPhase", name, s, verb, "", reason}
	}
	return []decideCase{
		ran("it had succeeded", "Succeeded", true, statemachine.Succeed, "Succeeded"),
		ran("it had failed", "Incomplete", false, statemachine.Fail, "Incomplete"),
		ran("nobody knows", "", false, statemachine.Fail, backupsv1alpha1.ReasonRunsOnce),
		{"ResetPhase", "a version that took somebody else's phase for its own end let go of it", state.Observed{Now: now, Job: state.Job{Ran: true, Phase: badPhase, Reconciling: true, Deleted: true}}, statemachine.Fail, "", backupsv1alpha1.ReasonRunsOnce},
		{"Gone", "it is being deleted", state.Observed{Now: now, Job: state.Job{Ran: true, Deleting: true}}, statemachine.Idle, "", ""},
	}
}

// Clearing the phase is a common way to have a job run again. A restore would put old data over newer ones.
func TestAClearedJobDoesNotRunAgain(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.uncovered("again")
	ended := g.finish("again")
	require.Equal(t, okPhase, ended.Status.Phase, ended.Status.Message)
	before := g.cluster()
	for _, c := range []struct {
		patch, ready string
		phase        backupsv1alpha1.RestoreJobPhase
	}{
		{`{"status":{"phase":null}}`, "True/Succeeded", okPhase},
		{`{"status":{"phase":"Running"}}`, "True/Succeeded", okPhase},
		{`{"status":null}`, "False/" + backupsv1alpha1.ReasonRunsOnce, badPhase},
	} {
		g.told()
		require.NoError(t, g.admin.Status().Patch(t.Context(), g.job("again"), client.RawPatch(types.MergePatchType, []byte(c.patch))))
		job := g.finish("again")
		require.Equal(t, c.phase, job.Status.Phase, c.patch)
		require.Equal(t, c.ready, condition(job, "Ready"), c.patch)
		require.NotNil(t, job.Status.CompletedAt, c.patch)
		require.Contains(t, g.told(), "Warning "+backupsv1alpha1.ReasonRunsOnce, c.patch)
		if c.phase == okPhase {
			require.Equal(t, ended.Status.CompletedAt.Time, job.Status.CompletedAt.Time, c.patch)
		}
		require.Empty(t, job.Finalizers)
		require.Empty(t, g.records())
		require.Equal(t, before.GetResourceVersion(), g.cluster().GetResourceVersion(), "the cluster is not touched")
	}
}

// Whoever removes the record makes the restore begin anew, with the snapshot of the first attempt still there.
func TestASafetySnapshotOfAnEarlierAttemptIsNone(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	before := g.cluster().GetUID()
	g.run("again", func(*backupsv1alpha1.RestoreJob) bool { return len(g.snapshots()) == 1 })
	store := &checkpoint.Store{Client: g.admin, Reader: g.admin, Namespace: ownNamespace}
	require.NoError(t, store.Delete(t.Context(), checkpoint.Name(g.job("again").UID)))
	job := g.finish("again")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Ready"), job.Status.Message)
	require.Contains(t, job.Status.Message, "existed before this restore requested one")
	require.Equal(t, before, g.cluster().GetUID())
}
