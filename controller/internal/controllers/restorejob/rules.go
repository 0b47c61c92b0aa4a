package restorejob

import (
	"context"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Table lists the rules of a RestoreJob. In each reconcile, the first rule whose phase and condition hold decides.
var Table = statemachine.Table[state.Observed, *reconcileContext, detail]{
	{Name: "ended", When: state.Terminal, Rules: cleanupRules},
	{Name: "already run, or deleted early", Rules: earlyExitRules},
	// The status reports the outcome only after everything that users can see is back in order.
	{Name: "outcome recorded", When: state.Decided, Rules: slices.Concat(
		scaleUpRules, finalizeClusterRules, releaseVolumesRules, keepCheckpointRules, resumeRules, removeFenceRules, apiServerRules,
		resultRules,
	)},
	{Name: "no checkpoint yet", When: untouched, Rules: slices.Concat(validateRules, startRules)},
	{Name: "before any data change", When: state.Reversible, Rules: slices.Concat(
		downtimeLimitRules, abortRules, recaptureRules, recordWaitRules, resolveRules, verifyRules, reportRules, stageRules, safetyRules,
		verifySafetyRules, stageSafetyRules,
	)},
	{Name: "method Live", When: isLive, Rules: slices.Concat(loadRules, scaleDownRules, finalSafetyRules, recheckRules, writeRules)},
	{Name: "before the deletion", When: state.Reversible, Rules: slices.Concat(
		suspendRules, keepVolumesRules, halfRestoredRules, fenceRules, beginDeleteRules,
	)},
	{Name: "from the intent to delete on", Rules: slices.Concat(deleteRules, recreateRules, rollbackRules, healthRules)},
}

// Decide returns the decision of the first rule that applies.
func Decide(s state.Observed) decision {
	d := Table.Decide(s)
	if d.Verb == statemachine.Fail {
		d.Message += orphanedNote(s)
	}
	return d
}

type (
	rule       = statemachine.Rule[state.Observed, *reconcileContext, detail]
	decision   = statemachine.Decision[*reconcileContext, detail]
	actionFunc = func(*reconcileContext, context.Context) error
)

// detail is what a restore adds to a decision: the outcome that it records, if any, and the properties of its action.
type detail struct {
	state.Outcome
	// Refresh is set if the action patches the EtcdCluster or the HelmRelease, which are then read again just before.
	Refresh bool
	Retry   retryPolicy
}

// Requeue intervals.
const (
	recheck        = 30 * time.Second       // a fallback for watches
	recheckEtcd    = 500 * time.Millisecond // for the answers of members, which no watch covers
	recheckUnready = 2 * time.Second        // the same while no member is ready
)

var decide statemachine.Decider[*reconcileContext, detail]

// do runs an action. It skips the status update, since the next reconcile follows immediately.
func do(name string, run actionFunc, reason, format string, args ...any) decision {
	return decide.Do(statemachine.Action[*reconcileContext]{Name: name, Do: run}, reason, format, args...).WithoutStatus()
}

// persist is like do, for an action that only saves an intent or a fact. Without run, it only changes the status.
func persist(name string, run actionFunc, reason, format string, args ...any) decision {
	d := do(name, run, reason, format, args...)
	d.Verb = statemachine.Persist
	return d
}

// withStatus makes a decision update the status, for steps that take long or that only the status shows.
func withStatus(d decision) decision {
	d.SkipStatus = false
	return d
}

func always(state.Observed) bool { return true }

// untouched reports whether there is no checkpoint yet, and so nothing to undo.
func untouched(s state.Observed) bool { return s.Checkpoint == nil && s.Request != nil }

// isLive reports whether a restore with the method Live is in progress.
func isLive(s state.Observed) bool {
	return s.Checkpoint != nil && s.Checkpoint.Live() && !state.Decided(s) && !s.Checkpoint.DeleteIntended
}

// replaces reports whether the restore uses the method Replace.
func replaces(s state.Observed) bool { return !s.Checkpoint.Live() }
