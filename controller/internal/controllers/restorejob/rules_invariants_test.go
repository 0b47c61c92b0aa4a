package restorejob

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// The invariants hold in every state, reachable or not, so no state makes a restore lose data.
func TestDecideKeepsInvariantsInEveryState(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	cases := decideCases()
	for i := range 200_000 {
		s := mutated(rng, cases[i%len(cases)].observed)
		d := Decide(s)
		if violated := violatedInvariant(s, d); violated != "" {
			t.Fatalf("%s: rule %s from %+v, checkpoint %+v, cluster %+v, release %+v", violated, d.Rule, s, s.Checkpoint, s.Cluster, s.Release)
		}
	}
}

// violatedInvariant returns the invariant that a decision violates, or "".
func violatedInvariant(s state.Observed, d steps.Decision) string {
	held := s.Release == nil || (s.Release.ForeignRelease != "" && s.Checkpoint != nil && s.Checkpoint.DeleteIntended) ||
		(s.Release.Suspended && s.Release.Finalizer)
	switch d.Action.Name {
	case actionLock:
		if s.Lock.Mine || s.Lock.Ahead != "" || state.Terminal(s) || state.Decided(s) {
			return "only the first job in the queue takes the lock, and only before its outcome"
		}
	case actionRemoveFence:
		if !s.Bootstrapped() && !s.ReleaseDeleted() && !s.Namespace.Terminating {
			return "the fence stays while a cluster would be empty"
		}
		if !s.Checkpoint.DeleteIntended && !s.Lock.FenceMine {
			return "the fence of another restore stays"
		}
	case actionUnlock:
		if !s.Lock.Mine || (!state.Terminal(s) && s.Checkpoint != nil) {
			return "the lock is released only at the end"
		}
	case actionDelete:
		if !s.Lock.Fenced || (!s.RollingBack() && (replace.DeleteIntentExpired(s) || s.Expired() || !s.Cluster.Captured)) {
			return "nothing is deleted without a fence, or on an expired intent"
		}
		known := s.Cluster.UID == s.Checkpoint.OldUID || (s.Cluster.Failed && s.RollingBack())
		if !s.Checkpoint.DeleteIntended || !known || s.Cluster.CreatedByJob || !held {
			return "only the captured cluster, or one that failed, is deleted, after the intent, under a held release"
		}
	case actionRollBack:
		if !s.Safety.Staged || s.RollingBack() || !s.Ours() || s.Cluster.Deleting || (s.Bootstrapped() && replace.DataMismatch(s) == "") {
			return "a rollback needs a staged safety snapshot, and never replaces a cluster with a quorum and the right data"
		}
	case actionBeginDelete:
		ready := len(s.Volumes.Pending) == 0 && (s.Volumes.Intended || !s.Volumes.Wanted) &&
			s.Gates == state.Gates{Verified: true, Staged: true, SafetyCopied: true, Fenced: true} && s.Lock.Mine && s.Lock.Fenced &&
			s.Job.CapturedDigest == s.Checkpoint.SHA256 && !steps.CaptureIsStale(s)
		if !ready || !s.Reported || s.Checkpoint.DryRun || s.Checkpoint.ZeroReplicas ||
			(s.Release != nil && s.Release.Unsafe+s.Release.ForeignRelease != "") || s.Refusal != nil || s.Checkpoint.StagedKey == "" ||
			s.Job.Deleting || s.Expired() || !held || (s.Release != nil && s.Release.Busy) {
			return "nothing is deleted before all preconditions hold"
		}
	case actionRecreate:
		if s.Cluster != nil || !s.Lock.Fenced || !s.Checkpoint.DeleteIntended || len(s.Leftovers) > 0 || s.Namespace.Terminating {
			return "nothing is recreated while leftovers exist"
		}
	case actionDeleteStaged:
		if replace.BootstrapsFrom(s, s.Checkpoint.StagedKey) {
			return "a staged snapshot stays while a seed may read it"
		}
	case actionDeleteStagedSafety:
		if replace.BootstrapsFrom(s, s.Safety.Key) {
			return "a staged safety snapshot stays while a seed may read it"
		}
	case actionResume:
		if !s.Release.Deleting && !s.Namespace.Terminating && ((s.Checkpoint != nil && !s.Checkpoint.Outcome.Resume) || !s.Bootstrapped()) {
			return "a release that is not deleted resumes only if the outcome says so and the cluster has bootstrapped"
		}
	case actionRecordOutcome:
		if s.Checkpoint.DeleteIntended && d.Detail.Resume && d.Rule != "GiveUp" && !s.Bootstrapped() {
			return "a release resumes only onto a cluster that formed a quorum"
		}
		if d.Detail.Succeeded && d.Rule != "Written" && (d.Rule != "DryRun" || !state.Reversible(s)) && (!s.Healthy() || s.RollingBack()) {
			return "only a healthy cluster or a dry run is a success, never a rollback"
		}
	}
	if violated := cmp.Or(violatedLiveInvariant(s, d), violatedDryRunInvariant(s, d)); violated != "" {
		return violated
	}
	if d.Rule == "" || (state.Terminal(s) && d.Verb != statemachine.Idle && d.Verb != statemachine.Do) {
		return "every state has a rule, and a final phase does not change"
	}
	return ""
}

// mutateControlPlane randomly changes the state of one control plane.
func mutateControlPlane(rng *rand.Rand, s *state.Observed) {
	if len(s.Live.ControlPlanes) == 0 {
		return
	}
	s.Live.ControlPlanes = slices.Clone(s.Live.ControlPlanes)
	controlPlane := &s.Live.ControlPlanes[rng.IntN(len(s.Live.ControlPlanes))]
	flip(rng, &controlPlane.WantsServers, &controlPlane.Paused, &controlPlane.ScaledDownByJob, &controlPlane.OwnerSuspended,
		&controlPlane.OwnerSuspendedByJob)
	if s.Checkpoint.Live() {
		flip(rng, &s.Live.Loaded, &s.Live.Writing, &s.Live.FinalSafety, &s.Checkpoint.WriteIntended, &s.Checkpoint.ScaleDownIntended)
	}
	controlPlane.Servers = rng.IntN(2)
	if rng.IntN(4) == 0 {
		s.Checkpoint.Written = nil
	}
}

// violatedLiveInvariant returns the invariant of live restores that a decision violates, or "".
func violatedLiveInvariant(s state.Observed, d steps.Decision) string {
	switch d.Action.Name {
	case actionBeginWrite:
		if !steps.AllStopped(s) || (!s.Checkpoint.ScaleDownIntended && s.Checkpoint.ScalesDown()) || !s.Gates.Verified ||
			!s.Gates.SafetyCopied ||
			!s.Reported || s.Refusal != nil || s.Checkpoint.DryRun || s.Job.Deleting || s.Expired() || !s.Lock.Mine {
			return "nothing is written before all preconditions hold"
		}
		if s.Checkpoint.ScalesDown() && !s.Safety.Off && !s.Live.FinalSafety {
			return "nothing is written before the final safety snapshot"
		}
	case actionWrite:
		if !steps.AllStopped(s) || !s.Checkpoint.WriteIntended || !s.Bootstrapped() {
			return "nothing is written while the control plane is running"
		}
	case actionScaleUp, actionResumeOwner:
		if steps.EndsHalfRestored(s) {
			return "a half restored control plane stays scaled to zero"
		}
	}
	if live := s.Checkpoint != nil && s.Checkpoint.Live(); live && (d.Verb == statemachine.Succeed || d.Verb == statemachine.Fail) &&
		!state.Terminal(s) && steps.AnyControlPlane(func(p observed.ControlPlane) bool { return p.ScaledDownByJob })(s) &&
		!steps.EndsHalfRestored(s) {
		return "any other restore scales its control planes back up before it ends"
	}
	return ""
}

// violatedDryRunInvariant returns the invariant of dry runs, alarms and API server restarts that a decision violates, or "".
func violatedDryRunInvariant(s state.Observed, d steps.Decision) string {
	if s.Checkpoint != nil && s.Checkpoint.DryRun && state.Reversible(s) &&
		slices.Contains([]string{
			actionPlanStaging, actionStage, actionPlanSafety, actionRequestSafety, actionListVolumes,
			actionBeginSuspend, actionSuspend, actionFence,
		}, d.Action.Name) {
		return "a dry run changes nothing"
	}
	if slices.Contains([]string{actionEvict, actionDisarm, actionDefragment}, d.Action.Name) &&
		(!s.Ours() || !s.Bootstrapped()) {
		return "evictions, alarm clearing and defragmentation happen only on a restored cluster"
	}
	return ""
}

// mutated returns a copy of the state with a few random changes.
func mutated(rng *rand.Rand, s state.Observed) state.Observed {
	if s.Checkpoint != nil {
		cp := *s.Checkpoint
		s.Checkpoint = &cp
		choose(rng, &cp.StagedKey, "", "p/x.prepared-1.db")
		flip(rng, &cp.ZeroReplicas, &cp.DryRun, &cp.SkipAPIServerRestart, &cp.DeleteIntended, &cp.SuspendIntended, &cp.WasSuspended,
			&cp.HasRelease, &cp.FromLive)
		if rng.IntN(8) == 0 {
			cp.RollbackAt = now.Add(-time.Second)
		}
	}
	if s.Cluster != nil {
		c := *s.Cluster
		s.Cluster = &c
		flip(rng, &c.CreatedByJob, &c.Failed, &c.FieldsOwned, &c.Deleting, &c.Captured, &c.DeadlineRaised, &c.Reconciled)
		choose(rng, &c.UID, "old", "new")
		choose(rng, &c.ClusterID, "", "a1", "b2")
		c.Failed = c.Failed && !c.CreatedByJob && s.RollingBack()
		choose(rng, &c.SourceKey, "", "p/x.prepared-1.db", "p/s.prepared-1.db")
		choose(rng, &c.BootstrapFailed, "", "late")
	}
	if s.Release != nil {
		r := *s.Release
		s.Release = &r
		mutateRelease(rng, &r)
		flip(rng, &r.Suspended, &r.Finalizer, &r.SuspendedByJob, &r.Deleting, &r.Busy)
	}
	mutateControlPlane(rng, &s)
	flip(rng, &s.Job.Deleting, &s.Job.Reconciling, &s.Job.Finalizer, &s.Job.CozystackFinalizer, &s.Job.Serving, &s.Namespace.Terminating)
	choose(rng, (*string)(&s.Job.Phase), string(s.Job.Phase), string(phaseFailed))
	if rng.IntN(8) == 0 {
		s.Refusal = &observed.Problem{Reason: "x", Message: "y"}
	}
	flip(rng, &s.Working, &s.Reported, &s.APIServers.Listed, &s.APIServers.Changed, &s.APIServers.Reported)
	choose(rng, &s.APIServers.Next, "", "a/b")
	flip(rng, &s.Lock.Mine, &s.Lock.Fence, &s.Lock.FenceMine, &s.Lock.Fenced)
	choose(rng, &s.Lock.Ahead, "", "another job")
	flip(rng, &s.Working, &s.Safety.Off, &s.Safety.Decided, &s.Safety.Exists, &s.Safety.Complete, &s.Safety.Stored, &s.Safety.Verified,
		&s.Safety.Staged)
	choose(rng, &s.Safety.Key, "", "p/s.prepared-1.db")
	choose(rng, &s.Safety.Problem, "", "it failed")
	if rng.IntN(8) == 0 {
		s.Volumes.Pending = []string{"pv-1"}
	}
	flip(rng, &s.Volumes.Wanted, &s.Volumes.Intended, &s.Job.RollbackShown, &s.Gates.Verified, &s.Gates.Staged, &s.Gates.SafetyCopied,
		&s.Gates.Fenced)
	if rng.IntN(8) == 0 {
		s.Now = now.Add(3 * time.Hour)
	}
	if rng.IntN(8) == 0 {
		s.Cluster = nil
	}
	if rng.IntN(8) == 0 {
		s.ActiveSince = s.Now
	}
	return s
}

func flip(rng *rand.Rand, facts ...*bool) {
	for _, f := range facts {
		if rng.IntN(6) == 0 {
			*f = !*f
		}
	}
}

func choose(rng *rand.Rand, fact *string, values ...string) {
	if rng.IntN(6) == 0 {
		*fact = values[rng.IntN(len(values))]
	}
}

func mutateRelease(rng *rand.Rand, r *observed.Release) {
	choose(rng, &r.Unsafe, "", "force")
	choose(rng, &r.ForeignRelease, "", "flux/etcd")
}
