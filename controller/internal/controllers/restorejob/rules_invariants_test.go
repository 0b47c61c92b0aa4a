package restorejob

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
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
	switch d.Action.Name {
	case actionLock:
		isFirst := !s.Lock.Mine && s.Lock.Ahead == ""
		if !isFirst || state.Terminal(s) || state.Decided(s) {
			return "only the first job in the queue takes the lock, and only before its outcome"
		}
	case actionRemoveFence:
		if !s.Bootstrapped() && !s.ReleaseDeleted() && !s.Namespace.Terminating {
			return "the fence stays while a cluster would be empty"
		}
		if !s.Checkpoint.HasIntent(checkpoint.StepDelete) && !s.Lock.FenceMine {
			return "the fence of another restore stays"
		}
	case actionUnlock:
		atEnd := state.Terminal(s) || s.Checkpoint == nil
		if !s.Lock.Mine || !atEnd {
			return "the lock is released only at the end"
		}
	case actionDelete:
		outdated := replace.DeleteIntentExpired(s) || s.Expired() || !s.Cluster.Captured
		intentHolds := s.RollingBack() || !outdated
		if !s.Lock.Fenced || !intentHolds {
			return "nothing is deleted without a fence, or on an expired intent"
		}
		rollsBackFailed := s.Cluster.Failed && s.RollingBack()
		known := s.Cluster.UID == s.OldUID() || rollsBackFailed
		deletable := known && !s.Cluster.CreatedByJob
		if !s.Checkpoint.HasIntent(checkpoint.StepDelete) || !deletable || !releaseIsHeld(s) {
			return "only the captured cluster, or one that failed, is deleted, after the intent, under a held release"
		}
	case actionRollBack:
		canRollBack := s.Safety.Staged && !s.RollingBack() && s.Ours()
		if !canRollBack || s.Cluster.Deleting || hasRightData(s) {
			return "a rollback needs a staged safety snapshot, and never replaces a cluster with a quorum and the right data"
		}
	case actionBeginDelete:
		if !readyToDelete(s) {
			return "nothing is deleted before all preconditions hold"
		}
	case actionRecreate:
		gone := s.Cluster == nil && len(s.Leftovers) == 0
		intended := s.Lock.Fenced && s.Checkpoint.HasIntent(checkpoint.StepDelete)
		if !gone || !intended || s.Namespace.Terminating {
			return "nothing is recreated while leftovers exist"
		}
	case actionDeleteStaged:
		if replace.BootstrapsFrom(s, s.Checkpoint.StagedKey()) {
			return "a staged snapshot stays while a seed may read it"
		}
	case actionDeleteStagedSafety:
		if replace.BootstrapsFrom(s, s.Safety.Key) {
			return "a staged safety snapshot stays while a seed may read it"
		}
	case actionResume:
		if s.Release.Deleting || s.Namespace.Terminating {
			break
		}
		outcomeForbids := s.Checkpoint != nil && !s.Checkpoint.Outcome.Resume
		if outcomeForbids || !s.Bootstrapped() {
			return "a release that is not deleted resumes only if the outcome says so and the cluster has bootstrapped"
		}
	case actionRecordOutcome:
		resumesAfterDeletion := s.Checkpoint.HasIntent(checkpoint.StepDelete) && d.Detail.Resume
		if resumesAfterDeletion && d.Rule != "GiveUp" && !s.Bootstrapped() {
			return "a release resumes only onto a cluster that formed a quorum"
		}
		endsDryRun := d.Rule == "DryRun" && state.Reversible(s)
		needsHealthyCluster := d.Detail.Succeeded && d.Rule != "Written" && !endsDryRun
		if needsHealthyCluster && !isRestored(s) {
			return "only a healthy cluster or a dry run is a success, never a rollback"
		}
	}
	if violated := cmp.Or(violatedLiveInvariant(s, d), violatedDryRunInvariant(s, d)); violated != "" {
		return violated
	}
	changesFinalPhase := state.Terminal(s) && d.Verb != statemachine.Idle && d.Verb != statemachine.Do
	if d.Rule == "" || changesFinalPhase {
		return "every state has a rule, and a final phase does not change"
	}
	return ""
}

// releaseIsHeld reports whether no HelmRelease can create the cluster meanwhile.
func releaseIsHeld(s state.Observed) bool {
	if s.Release == nil {
		return true
	}
	foreignAfterIntent := s.Release.ForeignRelease != "" && s.Checkpoint != nil && s.Checkpoint.HasIntent(checkpoint.StepDelete)
	suspended := s.Release.Suspended && s.Release.Finalizer
	return foreignAfterIntent || suspended
}

func isRestored(s state.Observed) bool { return s.Healthy() && !s.RollingBack() }

func hasRightData(s state.Observed) bool { return s.Bootstrapped() && replace.DataMismatch(s) == "" }

// mayChangeData reports whether the preconditions hold that a deletion and a live write share.
func mayChangeData(s state.Observed) bool {
	accepted := s.Reported && !state.Refused(s) && !s.Checkpoint.DryRun
	running := !s.Job.Deleting && !s.Expired() && s.Lock.Mine
	protected := s.Gates.Verified && s.Gates.SafetyCopied
	return accepted && running && protected
}

// readyToDelete reports whether all preconditions of the cluster's deletion hold.
func readyToDelete(s state.Observed) bool {
	volumesListed := s.Volumes.Intended || !s.Volumes.Wanted
	return mayChangeData(s) &&
		volumesListed && len(s.Volumes.Pending) == 0 &&
		s.Gates == state.Gates{Verified: true, Staged: true, SafetyCopied: true, Fenced: true} &&
		s.Lock.Fenced &&
		s.Job.CapturedDigest == s.Checkpoint.SHA256 && !steps.CaptureIsStale(s) &&
		!steps.CapturedZeroReplicas(s) &&
		s.Checkpoint.StagedKey() != "" &&
		releaseIsHeld(s) && releaseIsSafe(s.Release)
}

func releaseIsSafe(r *observed.Release) bool {
	if r == nil {
		return true
	}
	return r.Unsafe == "" && r.ForeignRelease == "" && !r.Busy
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
		flip(rng, &s.Live.Loaded, &s.Live.Writing)
		flipIntents(rng, s.Checkpoint, checkpoint.StepWrite, checkpoint.StepScaleDown)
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
		scaledDown := s.Checkpoint.HasIntent(checkpoint.StepScaleDown) || !s.Checkpoint.ScalesDown()
		if !steps.AllStopped(s) || !scaledDown || !mayChangeData(s) {
			return "nothing is written before all preconditions hold"
		}
		if safety := s.Checkpoint.Safety; safety.Ready() && !safety.Final && s.Live.CriticalRevision > safety.Verified.Revision {
			return "no volume, claim or namespace is overwritten that the safety snapshot lacks"
		}
	case "DiscardSafety":
		changed := s.Checkpoint.HasIntent(checkpoint.StepScaleDown) || s.Checkpoint.HasIntent(checkpoint.StepWrite)
		if changed || !s.Bootstrapped() || !s.Quorum.CanServe() || s.Cluster.UID != string(s.Checkpoint.Safety.ClusterUID) {
			return "a safety snapshot is discarded only if its cluster serves, and was not changed"
		}
	case actionWrite:
		if !steps.AllStopped(s) || !s.Checkpoint.HasIntent(checkpoint.StepWrite) || !s.Bootstrapped() {
			return "nothing is written while the control plane is running"
		}
	case actionScaleUp, actionResumeOwner:
		if steps.EndsHalfRestored(s) {
			return "a half restored control plane stays scaled to zero"
		}
	}
	live := s.Checkpoint != nil && s.Checkpoint.Live()
	ends := d.Verb == statemachine.Succeed || d.Verb == statemachine.Fail
	if !live || !ends || state.Terminal(s) {
		return ""
	}
	anyScaledDown := steps.AnyControlPlane(func(p observed.ControlPlane) bool { return p.ScaledDownByJob })
	if anyScaledDown(s) && !steps.EndsHalfRestored(s) {
		return "any other restore scales its control planes back up before it ends"
	}
	return ""
}

// violatedDryRunInvariant returns the invariant of dry runs, alarms and API server restarts that a decision violates, or "".
func violatedDryRunInvariant(s state.Observed, d steps.Decision) string {
	isDryRun := s.Checkpoint != nil && s.Checkpoint.DryRun && state.Reversible(s)
	changes := []string{
		actionPlanStaging, actionStage, actionPlanSafety, actionRequestSafety, actionListVolumes,
		actionBeginSuspend, actionSuspend, actionFence,
	}
	if isDryRun && slices.Contains(changes, d.Action.Name) {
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
		s.Checkpoint = cloneCheckpoint(s.Checkpoint)
		mutateCheckpoint(rng, s.Checkpoint)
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
		s.Obstacles = []observed.Obstacle{{Reason: "x", Message: "y"}}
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

func mutateCheckpoint(rng *rand.Rand, cp *checkpoint.Checkpoint) {
	choose(rng, &cp.Staged, nil, plannedStaging())
	choose(rng, &cp.Cluster, nil, clusterWithoutReplicas())
	choose(rng, &cp.Release, nil, &checkpoint.Release{}, &checkpoint.Release{Suspend: new(true)})
	choose(rng, &cp.SpecFrom, checkpoint.FromLive, checkpoint.FromBackup)
	flip(rng, &cp.DryRun, &cp.SkipAPIServerRestart)
	flipIntents(rng, cp, checkpoint.StepDelete, checkpoint.StepSuspend)
	if cp.Safety != nil {
		flip(rng, &cp.Safety.Final, &cp.Safety.Discarded)
	}
	if rng.IntN(8) == 0 {
		cp.Rollback = &checkpoint.Rollback{At: metav1.NewTime(now.Add(-time.Second)), FailedUID: "old"}
	}
}

func flipIntents(rng *rand.Rand, cp *checkpoint.Checkpoint, intents ...checkpoint.Step) {
	for _, step := range intents {
		switch {
		case rng.IntN(6) != 0:
		case cp.HasIntent(step):
			delete(cp.Steps, step)
		default:
			cp.SetIntent(step, now)
		}
	}
}

func flip(rng *rand.Rand, facts ...*bool) {
	for _, f := range facts {
		if rng.IntN(6) == 0 {
			*f = !*f
		}
	}
}

func choose[T any](rng *rand.Rand, fact *T, values ...T) {
	if rng.IntN(6) == 0 {
		*fact = values[rng.IntN(len(values))]
	}
}

func mutateRelease(rng *rand.Rand, r *observed.Release) {
	choose(rng, &r.Unsafe, "", "force")
	choose(rng, &r.ForeignRelease, "", "flux/etcd")
}
