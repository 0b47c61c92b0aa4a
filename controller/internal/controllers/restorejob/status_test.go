package restorejob

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
)

// The status of a finished job is not updated when a user resumes the release, so it must not claim that the release is suspended.
func TestFinishedJobClaimsNothingThatCanChange(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	f.ops.off = true
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Whole") != "" })
	f.ops.off = false
	f.ops.bootstrapFails = true
	job := f.finish("again")
	require.Equal(t, phaseFailed, job.Status.Phase)
	require.Equal(t, true, f.suspended())
	for _, kind := range []string{"Suspended", "Fenced"} {
		require.Equal(t, "Unknown/"+backupsv1alpha1.ReasonLeftBehind, condition(job, kind))
	}
	for _, c := range job.Status.Conditions {
		require.NotContains(t, c.Message, "stays suspended", c.Type)
		require.NotContains(t, c.Message, "is suspended", c.Type)
	}
}

// The Pod that read the snapshot needs its credentials until it is replaced, so the final message names them.
func TestSuccessNamesTheSecretInUse(t *testing.T) {
	s := healthyCluster()
	require.Empty(t, Decide(s).Detail.KeepSecret)
	s.Members[1].Credentials = "creds"
	require.Contains(t, Decide(s).Detail.KeepSecret, `Keep Secret "creds" until the Pod of member m2 is replaced`)
}

func TestMessagesDoNotCallAMissingClusterUnchanged(t *testing.T) {
	for _, c := range decideCases() {
		if s := with(c.observed, func(s *state.Observed) { s.Cluster = nil }); state.Reversible(s) {
			require.NotContains(t, Decide(s).Message, "was not changed", c.name)
		}
	}
}

// overwritePhase sets a final phase, as Cozystack's built-in driver does for a RestoreJob that it does not know.
func (f *fixture) overwritePhase(job string, phase backupsv1alpha1.RestoreJobPhase) {
	f.t.Helper()
	patch := client.RawPatch(types.MergePatchType, []byte(`{"status":{"phase":"`+string(phase)+`"}}`))
	require.NoError(f.t, f.admin.Status().Patch(f.t.Context(), f.job(job), patch))
}

func TestPhaseOverwrittenBeforeTheDeletionAbortsTheRestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	before := f.cluster().GetUID()
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool { return f.suspended() == true })
	f.overwritePhase("again", phaseSucceeded)
	job := f.finish("again")
	require.Equal(t, phaseFailed, job.Status.Phase, "nothing was restored")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonAborted, condition(job, "Stalled"))
	require.Contains(t, job.Status.Message, "another client set status.phase to Succeeded")
	require.Equal(t, before, f.cluster().GetUID())
	require.Nil(t, f.suspended())
	require.Equal(t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
	require.Empty(t, f.checkpoints())
	require.Empty(t, f.holder())
}

func TestPhaseOverwrittenAfterTheDeletionDoesNotStopTheRestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	before := f.cluster().GetUID()
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool { return f.cluster() == nil || f.cluster().GetUID() != before })
	f.overwritePhase("again", phaseFailed)
	message := ""
	job := f.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		require.True(t, j.Status.Phase.Terminal(), "a final phase must not change back to %q", j.Status.Phase)
		if j.Status.Phase == phaseFailed && strings.Contains(j.Status.Message, "the restore continues") {
			message = j.Status.Message
			require.Equal(t, "True/PhaseOverwritten", condition(j, backupsv1alpha1.ConditionPhaseOverwritten))
		}
		return Finished(j)
	})
	require.Contains(t, message, "Another client set status.phase to Failed")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, "True/"+backupsv1alpha1.ReasonSucceeded, condition(job, "Ready"))
	require.Nil(t, f.suspended())
	require.Empty(t, f.checkpoints())
	require.Equal(t, 1, strings.Count(f.drainEvents(), "Warning "+backupsv1alpha1.ReasonPhaseOverwritten))
}

// The outcome is recorded first and carried out afterwards. A phase that another client sets in between does not end the restore.
func TestPhaseOverwrittenDoesNotKeepTheOutcomeFromBeingCarriedOut(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool {
		return len(f.checkpoints()) == 1 && f.checkpoints()[0].Outcome != nil
	})
	f.overwritePhase("again", phaseFailed)
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Nil(t, f.suspended())
	require.Equal(t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
}

func TestPhaseOverwrittenOnAQueuedJobIsExplained(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("first")
	f.run("first", func(*backupsv1alpha1.RestoreJob) bool { return f.holder() != "" })
	f.create(newJob("second"))
	f.runUntilReason("second", backupsv1alpha1.ReasonWaitingForLock)
	f.overwritePhase("second", phaseFailed)
	job := f.finish("second")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonAborted, condition(job, "Stalled"), job.Status.Message)
	require.Empty(t, job.Finalizers)
	require.Equal(t, phaseSucceeded, f.finish("first").Status.Phase)
}

func TestFinalMessageNamesAReleaseThatStaysSuspended(t *testing.T) {
	s := with(abortedByClusterDeletion(), func(s *state.Observed) {
		s.Checkpoint.Outcome.KeepCheckpoint = true
		s.Release.Finalizer = false
	})
	d := Decide(s)
	require.Equal(t, "Failed", d.Rule)
	require.Contains(t, d.Message, `HelmRelease "etcd" was left suspended`)
	require.Contains(t, d.Message, "delete lease")
	require.NotContains(t, Decide(with(s, func(s *state.Observed) { s.Release.Suspended = false })).Message, "suspended")
	succeeded := with(s, func(s *state.Observed) {
		s.Checkpoint.Outcome = &state.Outcome{Succeeded: true, Resume: true, KeepCheckpoint: true, Reason: "x", Message: "y"}
	})
	require.Contains(t, Decide(succeeded).Message, `HelmRelease "etcd" was left suspended`)
}
