package restorejob

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func overruledCases() []decideCase {
	at := func(row, name string, verb statemachine.Verb, action string, reason string, from state.Observed, change func(*state.Observed)) decideCase {
		s := with(from, change)
		s.Job.Phase, s.Job.Reconciling = badPhase, true
		return decideCase{row, name, s, verb, action, reason}
	}
	none := func(*state.Observed) {}
	decidedOnly := with(ended3(good), func(s *state.Observed) { s.Cluster.DeadlineRaised = false })
	return []decideCase{
		at("PhaseOverwritten", "it waits for the lock", statemachine.Fail, "", backupsv1alpha1.ReasonAborted, sound(), func(s *state.Observed) { s.Lock = state.Lock{Ahead: "somebody"} }),
		at("PhaseOverwritten", "it is about to begin", statemachine.Fail, "", backupsv1alpha1.ReasonAborted, sound(), none),
		at("AbortPhaseOverwritten", "nothing is deleted yet", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonAborted, captured(), none),
		at("Delete", "the deletion is recorded", statemachine.Do, actionDelete.Name, "", deleted(), none),
		at("Recreate", "the cluster is gone", statemachine.Do, actionRecreate.Name, "", gone(), none),
		at("Healthy", "the cluster is back", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonSucceeded, whole3(), none),
		at("Resume", "the outcome is not carried out", statemachine.Do, actionResume.Name, "", decidedOnly, none),
		{"Resume", "nor with conditions that somebody else wrote", with(decidedOnly, func(s *state.Observed) { s.Job.Phase, s.Job.EndReason = badPhase, "RestoreFailed" }), statemachine.Do, actionResume.Name, ""},
		at("Capture", "the record was removed after the deletion", statemachine.Persist, actionCapture.Name, "", started(), func(s *state.Observed) { s.Job.Deleted = true }),
	}
}

// overrule is what Cozystack's own driver does with a RestoreJob that it does not know.
func (g *rig) overrule(job string, phase backupsv1alpha1.RestoreJobPhase) {
	g.t.Helper()
	patch := client.RawPatch(types.MergePatchType, []byte(`{"status":{"phase":"`+string(phase)+`"}}`))
	require.NoError(g.t, g.admin.Status().Patch(g.t.Context(), g.job(job), patch))
}

func TestAForeignEndBeforeTheDeletionUndoesTheRestore(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	before := g.cluster().GetUID()
	g.run("again", func(*backupsv1alpha1.RestoreJob) bool { return g.suspended() == true })
	g.overrule("again", okPhase)
	job := g.finish("again")
	require.Equal(t, badPhase, job.Status.Phase, "nothing was restored")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonAborted, condition(job, "Stalled"))
	require.Contains(t, job.Status.Message, "another client set status.phase to Succeeded")
	require.Equal(t, before, g.cluster().GetUID())
	require.Nil(t, g.suspended())
	require.Equal(t, []string{"tests/helm"}, g.helmRelease().GetFinalizers())
	require.Empty(t, g.records())
	require.Empty(t, g.holder())
}

func TestAForeignEndAfterTheDeletionDoesNotStopTheRestore(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	before := g.cluster().GetUID()
	g.run("again", func(*backupsv1alpha1.RestoreJob) bool { return g.cluster() == nil || g.cluster().GetUID() != before })
	g.overrule("again", badPhase)
	said := ""
	job := g.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		require.True(t, j.Status.Phase.Terminal(), "a final phase never goes back to %q", j.Status.Phase)
		if j.Status.Phase == badPhase && strings.Contains(j.Status.Message, "the restore goes on") {
			said = j.Status.Message
		}
		return finished(j)
	})
	require.Contains(t, said, "Somebody set status.phase to Failed")
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
	require.Equal(t, "True/"+backupsv1alpha1.ReasonSucceeded, condition(job, "Ready"))
	require.Nil(t, g.suspended())
	require.Empty(t, g.records())
	require.Equal(t, 1, strings.Count(g.told(), "Warning "+backupsv1alpha1.ReasonPhaseOverwritten))
}

// The outcome is recorded first and carried out then: in between, too, nobody else's word ends the restore.
func TestAForeignEndDoesNotKeepAnOutcomeFromBeingCarriedOut(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	g.run("again", func(*backupsv1alpha1.RestoreJob) bool { return len(g.records()) == 1 && g.records()[0].Outcome != nil })
	g.overrule("again", badPhase)
	job := g.finish("again")
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
	require.Nil(t, g.suspended())
	require.Equal(t, []string{"tests/helm"}, g.helmRelease().GetFinalizers())
}

func TestAForeignEndOfAJobThatWaitsIsExplained(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("first")
	g.run("first", func(*backupsv1alpha1.RestoreJob) bool { return g.holder() != "" })
	g.create(newJob("second"))
	g.when("second", backupsv1alpha1.ReasonWaitingForLock)
	g.overrule("second", badPhase)
	job := g.finish("second")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonAborted, condition(job, "Stalled"), job.Status.Message)
	require.Empty(t, job.Finalizers)
	require.Equal(t, okPhase, g.finish("first").Status.Phase)
}
