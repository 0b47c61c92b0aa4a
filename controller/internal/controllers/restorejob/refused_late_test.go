package restorejob

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// refusedLateCases are what would have refused the restore, but came up after the capture.
func refusedLateCases() []decideCase {
	at := func(row, name string, verb statemachine.Verb, action string, reason string, from state.Observed, change func(*state.Observed)) decideCase {
		return decideCase{row, name, with(from, change), verb, action, reason}
	}
	return []decideCase{
		at("RefuseCopy", "it has run under another UID", statemachine.Fail, "", backupsv1alpha1.ReasonJobCopied, sound(), func(s *state.Observed) { s.Job.CopyOf = "u" }),
		at("AbortZeroReplicas", "parked meanwhile", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonClusterParked, captured(), func(s *state.Observed) { s.Checkpoint.ZeroReplicas = true }),
		at("Recapture", "parked just now: it is captured first", statemachine.Persist, actionCapture.Name, "", captured(), func(s *state.Observed) { s.Cluster.Replicas, s.Cluster.Captured = 0, false }),
		at("CancelDelete", "parked just before the deletion", statemachine.Persist, actionCancelDelete.Name, "", deleted(), func(s *state.Observed) { s.Cluster.Replicas, s.Cluster.Captured = 0, false }),
		at("AbortUnsafeRelease", "C57 forced replace, meanwhile", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonReleaseUnsafe, captured(), func(s *state.Observed) { s.Release.Unsafe = "force" }),
		at("AbortForeignRelease", "given to a release of another namespace", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonReleaseUnsafe, captured(), func(s *state.Observed) {
			s.Checkpoint.SuspendIntended, s.Checkpoint.HasRelease, s.Release = false, false, &observed.Release{Name: "etcd", ForeignRelease: "flux/etcd"}
		}),
		at("Delete", "a failed cluster's labels are nobody's release", statemachine.Do, actionDelete.Name, "", returning(), func(s *state.Observed) {
			s.Cluster = &observed.Cluster{UID: "failed", Failed: true, FieldsOwned: true}
			s.Checkpoint.HasRelease, s.Release = false, &observed.Release{Name: "etcd", ForeignRelease: "flux/etcd"}
		}),
	}
}

func TestWhatWouldBeRefusedIsRefusedUntilTheDeletion(t *testing.T) {
	for _, c := range []struct {
		name, reason, message string
		change                func(g *rig)
	}{
		{"parked", backupsv1alpha1.ReasonClusterParked, "spec.replicas is 0", func(g *rig) { g.patchCluster(`{"spec":{"replicas":0}}`) }},
		{"forced upgrades", backupsv1alpha1.ReasonReleaseUnsafe, "spec.upgrade.force", func(g *rig) {
			g.patchRelease(`{"spec":{"upgrade":{"force":true,"serverSideApply":"disabled"}}}`)
		}},
		{"release of another namespace", backupsv1alpha1.ReasonReleaseUnsafe, "flux-system/tenants", func(g *rig) {
			g.patchCluster(`{"metadata":{"labels":{"helm.toolkit.fluxcd.io/name":"tenants","helm.toolkit.fluxcd.io/namespace":"flux-system"}}}`)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g := newRig(t)
			g.uncovered("again")
			before := g.cluster()
			changed := false
			g.artifacts = func(verb string) error {
				if verb == "prepare" && !changed {
					changed = true
					c.change(g)
				}
				return nil
			}
			job := g.finish("again")
			require.True(t, changed)
			require.Equal(t, "True/"+c.reason, condition(job, "Stalled"))
			require.Contains(t, job.Status.Message, c.message)
			require.Contains(t, job.Status.Message, "The cluster was not changed")
			require.Equal(t, before.GetUID(), g.cluster().GetUID())
			require.Nil(t, g.suspended())
			require.NotContains(t, g.writes, "delete EtcdCluster")
			require.Empty(t, g.records())
		})
	}
}

func refusedLate(rng *rand.Rand, r *observed.Release) {
	choose(rng, &r.Unsafe, "", "force")
	choose(rng, &r.ForeignRelease, "", "flux/etcd")
}
