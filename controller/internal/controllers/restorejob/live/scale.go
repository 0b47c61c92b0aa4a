package live

import (
	"slices"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// LimitRows bound the downtime before the first write. They come before every row that waits.
var LimitRows = []step.Row{
	statemachine.On("Restless", state.Observed.Restless, restless),
	statemachine.On("DowntimeExceeded", state.Observed.DowntimeExceeded, downtimeExceeded),
	statemachine.On("StartedAgain", func(s state.Observed) bool { return s.Live.FinalSafety && state.AnyPlane(running)(s) }, startedAgain),
}

// HalfRestoredRows stop the control planes that are half restored in the Backup, before the cluster is replaced with it.
var HalfRestoredRows = []step.Row{
	statemachine.On("StopHalfRestored", state.AnyPlane(needsStep), stopHalfRestored),
	statemachine.On("AwaitHalfRestored", func(s state.Observed) bool { return !s.Asleep() }, awaitSleep),
}

// WakeRows scale control planes back up once the outcome is recorded, except those whose keys are half restored.
var WakeRows = []step.Row{
	statemachine.On("MarkHalfRestored", anyPlane(needsMark), markHalfRestored),
	statemachine.On("ReleaseOwner", anyPlane(needsRelease), releaseOwner),
	statemachine.On("Wake", anyPlane(needsWake), wake),
	statemachine.On("NoteKept", state.Observed.Stirs, noteKept),
	statemachine.On("AwaitWake", state.Observed.Dozes, awaitWake),
	statemachine.On("NoteSleep", state.Observed.Woke, noteSleep),
}

// recheckPods is the time between two looks at Pods in the control plane's namespace, which no watch covers.
const recheckPods = 200 * time.Millisecond

// selector chooses the control planes that a row or an action applies to.
type selector func(state.Observed, observed.ControlPlane) bool

func anyPlane(is selector) func(state.Observed) bool {
	return func(s state.Observed) bool {
		return slices.ContainsFunc(s.Live.Planes, func(p observed.ControlPlane) bool { return is(s, p) })
	}
}

func where(is func(observed.ControlPlane) bool) selector {
	return func(_ state.Observed, p observed.ControlPlane) bool { return is(p) }
}

func running(p observed.ControlPlane) bool { return p.Deployed > 0 || p.Servers > 0 }
func needsStep(p observed.ControlPlane) bool {
	return p.Driven() || p.NeedsScaleDown() || p.NeedsPause()
}

func needsMark(s state.Observed, p observed.ControlPlane) bool {
	return s.LeavesHalfRestored(p) && !p.HalfRestored
}
func needsRelease(s state.Observed, p observed.ControlPlane) bool {
	return p.OwnerMarked && !s.LeavesHalfRestored(p)
}
func needsWake(s state.Observed, p observed.ControlPlane) bool {
	return p.Marked && !s.LeavesHalfRestored(p)
}

// obstacle says why the first control plane that is not stopped is not.
func obstacle(s state.Observed) string {
	for _, p := range s.Live.Planes {
		if !p.Stopped() {
			return p.Obstacle()
		}
	}
	return ""
}

func intendSleep(s state.Observed) step.Decision {
	return step.Intend(ActionIntendSleep, backupsv1alpha1.ReasonSleeping, "scaling %s to zero", s.Checkpoint.Subject())
}

func restless(s state.Observed) step.Decision {
	return step.Undone(backupsv1alpha1.ReasonSleepRefused, "the API servers of %s did not stop within %s: %s. No key was written",
		s.Checkpoint.Subject(), state.WakeTime, obstacle(s))
}

func downtimeExceeded(s state.Observed) step.Decision {
	return step.Undone(backupsv1alpha1.ReasonDeadlineExceeded, "the write could not begin within %s of scaling %s to zero (last state: %s). "+
		"If the safety snapshot takes that long, take a backup and restore with spec.options.safetySnapshot: false. No key was written",
		state.MaxDowntime, s.Checkpoint.Subject(), s.Job.Trouble)
}

func startedAgain(s state.Observed) step.Decision {
	return step.Undone(backupsv1alpha1.ReasonSleepRefused, "an API server of %s was started again during the safety snapshot, which may lack "+
		"its writes. Suspend what scales it or removes kamaji.clastix.io/paused, then create a new RestoreJob. No key was written",
		s.Checkpoint.Subject())
}

func holdOwner(s state.Observed) step.Decision {
	return step.Do(ActionHoldOwner, backupsv1alpha1.ReasonSleeping, "pausing the KamajiControlPlane of %s", s.Checkpoint.Subject())
}

func putToSleep(s state.Observed) step.Decision {
	return step.Shown(step.Do(ActionPutToSleep, backupsv1alpha1.ReasonSleeping, "scaling %s to zero%s", s.Checkpoint.Subject(), s.ConflictNote()))
}

func pause(s state.Observed) step.Decision {
	return step.Do(ActionPause, backupsv1alpha1.ReasonSleeping, "pausing Kamaji's reconciliation of %s", s.Checkpoint.Subject())
}

func stopHalfRestored(state.Observed) step.Decision {
	return step.Shown(step.Do(ActionStop, backupsv1alpha1.ReasonSleeping, "stopping the control planes that are half restored in the Backup"))
}

func awaitSleep(s state.Observed) step.Decision {
	return step.Wait(recheckPods, backupsv1alpha1.ReasonSleeping, "waiting until the API servers have stopped: %s%s",
		obstacle(s), s.ConflictNote())
}

func markHalfRestored(state.Observed) step.Decision {
	return step.Do(ActionMarkHalfRestored, backupsv1alpha1.ReasonSleeping, "annotating the control planes that are half restored")
}

func wake(s state.Observed) step.Decision {
	return step.Do(ActionWake, backupsv1alpha1.ReasonWaking, "scaling %s back up", s.Checkpoint.Subject())
}

func releaseOwner(s state.Observed) step.Decision {
	return step.Do(ActionReleaseOwner, backupsv1alpha1.ReasonWaking, "resuming the KamajiControlPlane of %s", s.Checkpoint.Subject())
}

func awaitWake(s state.Observed) step.Decision {
	return step.Wait(recheckPods, backupsv1alpha1.ReasonWaking, "waiting until an API server of %s is ready", s.Checkpoint.Subject())
}

func noteKept(s state.Observed) step.Decision {
	return step.Intend(ActionNoteKept, backupsv1alpha1.ReasonWaking, "recording how long %s was kept stopped", s.Checkpoint.Subject())
}

func noteSleep(s state.Observed) step.Decision {
	return step.Intend(ActionNoteSleep, backupsv1alpha1.ReasonWaking, "recording the downtime of %s", s.Checkpoint.Subject())
}
