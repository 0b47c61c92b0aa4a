package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// stranded is a restore that was to resume the release, while somebody deletes the cluster.
func stranded() state.Observed {
	return with(captured(), func(s *state.Observed) {
		s.Checkpoint.FromLive, s.Lock.FenceMine, s.Cluster.Deleting = true, true, true
		s.Checkpoint.Outcome = &state.Outcome{Resume: true, Reason: backupsv1alpha1.ReasonClusterDeleting, Message: "somebody deletes it"}
	})
}

func strandedCases() []decideCase {
	at := func(row, name string, verb statemachine.Verb, action string, change func(*state.Observed)) decideCase {
		return decideCase{row, name, with(stranded(), change), verb, action, ""}
	}
	going := func(s *state.Observed) {
		s.Release.Deleting, s.Release.Helm, s.Release.UninstallTimeout = true, "t/etcd", 5*time.Minute
	}
	resumed := func(s *state.Observed) {
		going(s)
		s.Release.Suspended, s.Release.SuspendedByJob, s.Release.UninstallSince = false, false, now
	}
	kept := func(s *state.Observed) {
		s.Checkpoint.Outcome = &state.Outcome{Resume: true, Keep: true, Reason: "x", Message: "y"}
	}
	return []decideCase{
		at("KeepCheckpoint", "the spec is nowhere else", statemachine.Persist, actionKeepCheckpoint.Name, func(*state.Observed) {}),
		at("KeepCheckpoint", "the cluster is gone", statemachine.Persist, actionKeepCheckpoint.Name, func(s *state.Observed) { s.Cluster = nil }),
		at("LeaveSuspended", "kept", statemachine.Do, actionLeaveSuspended.Name, kept),
		at("LeaveSuspended", "where the spec came from it is still", statemachine.Do, actionLeaveSuspended.Name, func(s *state.Observed) { s.Checkpoint.FromLive = false }),
		at("Resume", "the application goes", statemachine.Do, actionResume.Name, func(s *state.Observed) { s.Release.Deleting = true }),
		at("Uninstall", "and Flux has not uninstalled it", statemachine.Do, actionUninstall.Name, going),
		at("Uninstall", "somebody has resumed it", statemachine.Do, actionUninstall.Name, func(s *state.Observed) { going(s); s.Release.Suspended, s.Release.SuspendedByJob = false, false }),
		at("Uninstall", "the outcome left it suspended", statemachine.Do, actionUninstall.Name, func(s *state.Observed) { going(s); s.Checkpoint.Outcome = &broken }),
		at("Resume", "the outcome left it suspended, and the namespace goes", statemachine.Do, actionResume.Name, func(s *state.Observed) { s.Checkpoint.Outcome, s.Namespace.Terminating = &broken, true }),
		at("AwaitUninstall", "it does", statemachine.Wait, "", func(s *state.Observed) { resumed(s); s.Release.UninstallSince = now.Add(-4 * time.Minute) }),
		at("UninstallLeft", "it does not", statemachine.Persist, actionUninstallLeft.Name, func(s *state.Observed) { resumed(s); s.Release.UninstallSince = now.Add(-5 * time.Minute) }),
		at("Resume", "said so", statemachine.Do, actionResume.Name, func(s *state.Observed) {
			resumed(s)
			s.Release.UninstallSince, s.Checkpoint.UninstallNote = now.Add(-time.Hour), "x"
		}),
		at("Resume", "it is uninstalled", statemachine.Do, actionResume.Name, func(s *state.Observed) { resumed(s); s.Release.Helm = "" }),
		at("Resume", "an administrator keeps it suspended", statemachine.Do, actionResume.Name, func(s *state.Observed) { going(s); s.Release.SuspendedByJob = false }),
		at("Resume", "the cluster stays", statemachine.Do, actionResume.Name, func(s *state.Observed) { s.Cluster.Deleting = false }),
		at("Failed", "let go of", statemachine.Fail, "", func(s *state.Observed) { kept(s); s.Release.Finalizer = false }),
	}
}

func TestTheEndNamesAReleaseThatStaysSuspended(t *testing.T) {
	s := with(stranded(), func(s *state.Observed) { s.Checkpoint.Outcome.Keep, s.Release.Finalizer = true, false })
	d := Decide(s)
	require.Equal(t, "Failed", d.Rule)
	require.Contains(t, d.Message, `HelmRelease "etcd" was left suspended`)
	require.Contains(t, d.Message, "delete lease")
	require.NotContains(t, Decide(with(s, func(s *state.Observed) { s.Release.Suspended = false })).Message, "suspended")
	won := with(s, func(s *state.Observed) {
		s.Checkpoint.Outcome = &state.Outcome{Succeeded: true, Resume: true, Keep: true, Reason: "x", Message: "y"}
	})
	require.Contains(t, Decide(won).Message, `HelmRelease "etcd" was left suspended`)
}
