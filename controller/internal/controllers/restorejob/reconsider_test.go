package restorejob

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func reconsiderCases() []decideCase {
	at := func(row, name string, verb statemachine.Verb, action string, reason string, from state.Observed, change func(*state.Observed)) decideCase {
		return decideCase{row, name, with(from, change), verb, action, reason}
	}
	old := func(s *state.Observed) { s.Checkpoint.DeleteAt = now.Add(-deleteIntentTTL) }
	late := now.Add(2 * time.Hour)
	failed := func(s *state.Observed) { s.Cluster = &observed.Cluster{UID: "failed", Failed: true, FieldsOwned: true} }
	leftovers := func(s *state.Observed) { s.Now, s.Leftovers = late, []string{"PersistentVolumeClaim data-x"} }
	return []decideCase{
		at("CancelDelete", "the controller was away", statemachine.Persist, actionCancelDelete.Name, backupsv1alpha1.ReasonDeleting, deleted(), old),
		at("CancelDelete", "for hours", statemachine.Persist, actionCancelDelete.Name, "", deleted(), func(s *state.Observed) { s.Now, s.ActiveSince = late, late }),
		at("CancelDelete", "edited just before", statemachine.Persist, actionCancelDelete.Name, "", deleted(), func(s *state.Observed) { s.Cluster.Captured = false }),
		at("CancelDelete", "a short deadline", statemachine.Persist, actionCancelDelete.Name, "", deleted(), func(s *state.Observed) {
			s.Checkpoint.Timeout, s.Checkpoint.DeleteAt = 10*time.Second, now.Add(-11*time.Second)
		}),
		at("CancelDelete", "C60 namespace goes, and nothing was deleted", statemachine.Persist, actionCancelDelete.Name, "", deleted(), func(s *state.Observed) { s.Namespace.Terminating = true }),
		at("CancelDelete", "release goes, and nothing was deleted", statemachine.Persist, actionCancelDelete.Name, "", deleted(), func(s *state.Observed) { s.Release.Deleting = true }),
		at("CancelDelete", "before anything is suspended or fenced again", statemachine.Persist, actionCancelDelete.Name, "", deleted(), func(s *state.Observed) {
			old(s)
			s.Lock, s.Release.Suspended = state.Lock{}, false
		}),
		at("Delete", "the intent is fresh, although the deadline has just passed", statemachine.Do, actionDelete.Name, "", deleted(), func(s *state.Observed) {
			s.Job.StartedAt = now.Add(-time.Hour)
		}),
		at("WaitGone", "the deletion is under way, and cannot be taken back", statemachine.Wait, "", "", deleted(), func(s *state.Observed) {
			old(s)
			s.Cluster.Deleting = true
		}),
		at("Foreign", "somebody else's cluster, whatever the intent's age", statemachine.Persist, actionRecordOutcome.Name, "", deleted(), func(s *state.Observed) {
			old(s)
			s.Cluster.UID = "x"
		}),
		at("WaitGone", "deleted at the last moment", statemachine.Wait, "", "", gone(), func(s *state.Observed) {
			leftovers(s)
			s.Checkpoint.DeleteAt = late.Add(-state.GraceAfterRecreate + time.Second)
		}),
		at("ExpiredDeleting", "ten minutes later", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonDeadlineExceeded, gone(), func(s *state.Observed) {
			leftovers(s)
			s.Checkpoint.DeleteAt = late.Add(-state.GraceAfterRecreate)
		}),
		at("ExtendDeadline", "a controller that takes over gives it time", statemachine.Persist, actionExtendDeadline.Name, "", gone(), func(s *state.Observed) {
			leftovers(s)
			s.ActiveSince = late.Add(-time.Minute)
		}),
		at("WaitGone", "which is recorded", statemachine.Wait, "", "", gone(), func(s *state.Observed) {
			leftovers(s)
			s.Checkpoint.GraceUntil = late.Add(time.Minute)
		}),
		at("ExpiredDeleting", "and over for one that died and took over again", statemachine.Persist, actionRecordOutcome.Name, "", gone(), func(s *state.Observed) {
			leftovers(s)
			s.ActiveSince, s.Checkpoint.GraceUntil = late, late
		}),
		at("ExpiredDeleting", "a controller that was there all the time gives none", statemachine.Persist, actionRecordOutcome.Name, "", gone(), func(s *state.Observed) {
			leftovers(s)
			s.ActiveSince = late.Add(-state.GraceAfterRecreate)
		}),
		at("ExtendDeadline", "a rollback that nobody carried out for hours", statemachine.Persist, actionExtendDeadline.Name, "", returning(), func(s *state.Observed) {
			failed(s)
			s.Now, s.ActiveSince = late, late
		}),
		at("WaitGone", "and then the failed one has time to go", statemachine.Wait, "", "", returning(), func(s *state.Observed) {
			failed(s)
			s.Now, s.Checkpoint.GraceUntil, s.Cluster.Deleting = late, late.Add(9*time.Minute), true
		}),
		at("ExpiredReversible", "before the intent, taking over gives no time", statemachine.Persist, actionRecordOutcome.Name, "", captured(), func(s *state.Observed) {
			s.Now, s.ActiveSince = late, late
		}),
	}
}

// away lets the controller die before its first try to delete the cluster, and come back that much later.
func (g *rig) away(d time.Duration, meanwhile func()) {
	died := false
	g.fail = func(name string, _ client.Object) error {
		if name != "delete EtcdCluster" || died {
			return nil
		}
		died, g.late, g.background = true, d, NewBackground()
		meanwhile()
		return errors.New("killed")
	}
}

func TestAControllerThatComesBackAfterTheDeadlineDeletesNothing(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	before := g.cluster()
	g.away(time.Hour, func() {})
	job := g.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonDeadlineExceeded, condition(job, "Stalled"))
	require.Contains(t, job.Status.Message, "the cluster was not changed")
	require.Empty(t, condition(job, "Deleted"))
	require.Nil(t, g.suspended())
	require.NotContains(t, g.writes, "delete EtcdCluster")
	g.untouched(before)
}

// What happened to the cluster while nobody looked is not lost: the edited spec comes back, from a copy that is ahead of every revision.
func TestAControllerThatComesBackLooksAtEverythingAgain(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.uncovered("again")
	live := int64(1000)
	g.answers = func(_ string, s etcd.Status) (etcd.Status, error) {
		if s.Revision == 1000 {
			s.Revision = live
		}
		return s, nil
	}
	g.away(5*time.Minute, func() {
		live = 5_000_000
		g.patchCluster(`{"spec":{"options":{"snapshotCount":4321}}}`)
	})
	job := g.finish("again")
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
	count, _ := clusterspec.NestedInt(g.cluster().Object, "spec", "options", "snapshotCount")
	require.EqualValues(t, 4321, count)
	revision, _ := g.revisions.Load(clusterState(g.cluster(), "").SourceKey)
	require.Greater(t, revision, live)
}

// Somebody edits the cluster after the last look at it: the edit is captured first.
func TestAnEditJustBeforeTheDeletionIsNotLost(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.uncovered("again")
	edited := false
	g.fail = func(name string, _ client.Object) error {
		if name == "delete EtcdCluster" && !edited {
			edited = true
			g.patchCluster(`{"spec":{"options":{"snapshotCount":4321}}}`)
		}
		return nil
	}
	job := g.finish("again")
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
	require.True(t, edited)
	count, _ := clusterspec.NestedInt(g.cluster().Object, "spec", "options", "snapshotCount")
	require.EqualValues(t, 4321, count)
}

// An operator whose cluster is in trouble may write its status more often than a pass takes. That is no edit.
func TestAnOperatorThatWritesItsStatusAgainAndAgainHoldsNoDeletion(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.uncovered("again")
	written, deletions := 0, 0
	g.fail = func(name string, _ client.Object) error {
		switch {
		case name == "delete EtcdCluster":
			deletions++
		case name == "dry-run EtcdCluster" && written < 5 && g.records()[0].HasIntent(checkpoint.StepDelete):
			written++
			status := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"status":{"readyMembers":%d}}`, written%2))
			require.NoError(t, g.admin.Status().Patch(t.Context(), g.cluster(), status))
		}
		return nil
	}
	job := g.finish("again")
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
	require.Positive(t, written)
	require.Equal(t, 1, deletions)
}

func TestADeletionThatBeginsLateHasTimeToEnd(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	g.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	g.fail = func(name string, _ client.Object) error {
		if name == "patch HelmRelease" && g.late == 0 {
			g.late = 700 * time.Second // of 900
		}
		return nil
	}
	g.when("again", backupsv1alpha1.ReasonWaitingForDeletion)
	g.late = 1100 * time.Second
	for range 3 {
		_, err := g.once("again")
		require.NoError(t, err)
	}
	require.Equal(t, backupsv1alpha1.RestoreJobRunning, g.job("again").Status.Phase)
	g.patchCluster(`{"metadata":{"finalizers":null}}`)
	require.Equal(t, okPhase, g.finish("again").Status.Phase)
}

func TestRollbackGoesOnHoweverLateTheControllerComesBack(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	g.seedFails(false)
	g.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "RolledBack") != "" })
	g.late, g.background = 5*time.Hour, NewBackground()
	job := g.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonRolledBack, condition(job, "Stalled"))
	require.True(t, g.startsFromSafety())
	require.Nil(t, g.suspended())
}

// Every minute the controller dies, and a hung deletion ends all the same.
func TestAControllerThatDiesAgainAndAgainDoesNotPutOffTheEnd(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	g.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	g.when("again", backupsv1alpha1.ReasonWaitingForDeletion)
	g.late, g.background = 20*time.Minute, NewBackground() // of 15
	job := g.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		g.late, g.background = g.late+time.Minute, NewBackground()
		require.Less(t, g.late, 40*time.Minute)
		return j.Status.Phase.Terminal()
	})
	require.Equal(t, "True/"+backupsv1alpha1.ReasonDeadlineExceeded, condition(job, "Stalled"))
	require.GreaterOrEqual(t, g.late, 30*time.Minute, "it had its time once")
	g.patchCluster(`{"metadata":{"finalizers":null}}`)
}
