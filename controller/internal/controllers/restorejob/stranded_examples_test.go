package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/finish"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
)

// stranded is a restore that was to resume the release, while somebody deletes the cluster.
func stranded() state.Seen {
	return with(captured(), func(s *state.Seen) {
		s.Record.FromLive, s.Lock.FenceMine, s.Cluster.Deleting = true, true, true
		s.Record.Outcome = &state.OutcomeFacts{Resume: true, Reason: backupsv1alpha1.ReasonClusterDeleting, Message: "somebody deletes it"}
	})
}

func strandedCases() []decideCase {
	at := func(row, name string, verb engine.Verb, action string, change func(*state.Seen)) decideCase {
		return decideCase{row, name, with(stranded(), change), verb, action, ""}
	}
	going := func(s *state.Seen) {
		s.Release.Deleting, s.Release.Helm, s.Release.UninstallTime = true, "t/etcd", 5*time.Minute
	}
	resumed := func(s *state.Seen) {
		going(s)
		s.Release.Suspended, s.Release.Marked, s.Release.UninstallSince = false, false, now
	}
	kept := func(s *state.Seen) {
		s.Record.Outcome = &state.OutcomeFacts{Resume: true, Keep: true, Reason: "x", Message: "y"}
	}
	return []decideCase{
		at("KeepRecord", "the spec is nowhere else", engine.Intend, finish.ActionKeepRecord.Name, func(*state.Seen) {}),
		at("KeepRecord", "the cluster is gone", engine.Intend, finish.ActionKeepRecord.Name, func(s *state.Seen) { s.Cluster = nil }),
		at("LeaveSuspended", "kept", engine.Do, finish.ActionLeaveSuspended.Name, kept),
		at("LeaveSuspended", "where the spec came from it is still", engine.Do, finish.ActionLeaveSuspended.Name, func(s *state.Seen) { s.Record.FromLive = false }),
		at("Resume", "the application goes", engine.Do, finish.ActionResume.Name, func(s *state.Seen) { s.Release.Deleting = true }),
		at("Uninstall", "and Flux has not uninstalled it", engine.Do, finish.ActionUninstall.Name, going),
		at("Uninstall", "somebody has resumed it", engine.Do, finish.ActionUninstall.Name, func(s *state.Seen) { going(s); s.Release.Suspended, s.Release.Marked = false, false }),
		at("Uninstall", "the outcome left it suspended", engine.Do, finish.ActionUninstall.Name, func(s *state.Seen) { going(s); s.Record.Outcome = &broken }),
		at("Resume", "the outcome left it suspended, and the namespace goes", engine.Do, finish.ActionResume.Name, func(s *state.Seen) { s.Record.Outcome, s.Namespace.Terminating = &broken, true }),
		at("AwaitUninstall", "it does", engine.Wait, "", func(s *state.Seen) { resumed(s); s.Release.UninstallSince = now.Add(-4 * time.Minute) }),
		at("UninstallLeft", "it does not", engine.Intend, finish.ActionUninstallLeft.Name, func(s *state.Seen) { resumed(s); s.Release.UninstallSince = now.Add(-5 * time.Minute) }),
		at("Resume", "said so", engine.Do, finish.ActionResume.Name, func(s *state.Seen) { resumed(s); s.Release.UninstallSince, s.Record.Left = now.Add(-time.Hour), "x" }),
		at("Resume", "it is uninstalled", engine.Do, finish.ActionResume.Name, func(s *state.Seen) { resumed(s); s.Release.Helm = "" }),
		at("Resume", "an administrator keeps it suspended", engine.Do, finish.ActionResume.Name, func(s *state.Seen) { going(s); s.Release.Marked = false }),
		at("Resume", "the cluster stays", engine.Do, finish.ActionResume.Name, func(s *state.Seen) { s.Cluster.Deleting = false }),
		at("Failed", "let go of", engine.Fail, "", func(s *state.Seen) { kept(s); s.Release.Finalizer = false }),
	}
}

func TestTheEndNamesAReleaseThatStaysSuspended(t *testing.T) {
	s := with(stranded(), func(s *state.Seen) { s.Record.Outcome.Keep, s.Release.Finalizer = true, false })
	d := Decide(s)
	require.Equal(t, "Failed", d.Row)
	require.Contains(t, d.Message, `HelmRelease "etcd" was left suspended`)
	require.Contains(t, d.Message, "delete lease")
	require.NotContains(t, Decide(with(s, func(s *state.Seen) { s.Release.Suspended = false })).Message, "suspended")
	won := with(s, func(s *state.Seen) {
		s.Record.Outcome = &state.OutcomeFacts{Succeeded: true, Resume: true, Keep: true, Reason: "x", Message: "y"}
	})
	require.Contains(t, Decide(won).Message, `HelmRelease "etcd" was left suspended`)
}
