package restorejob

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/live"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Table lists the rules of a RestoreJob. In each reconcile, the first rule whose phase and condition hold decides.
//
// A restore passes through the phases that are numbered, in that order. The first two phases apply after its end, or in place of its start.
var Table = statemachine.Table[state.Observed, *steps.Context, steps.Detail]{
	{Name: "ended", When: state.Terminal, Rules: slices.Concat(
		steps.FinishedRules, replace.DeleteStagedRules, steps.CleanupRules, replace.OrphanedReleaseRules, steps.RemoveFinalizerRules,
	)},
	{Name: "already run, or deleted early", Rules: steps.EarlyExitRules},
	// 4. The status reports the outcome only after everything that users can see is back in order.
	{Name: "outcome recorded", When: state.Decided, Rules: slices.Concat(
		steps.ScaleUpRules, live.DowntimeRules, replace.FinalizeClusterRules, steps.HistoryRules, replace.ReleaseVolumesRules,
		steps.KeepCheckpointRules, replace.ResumeRules, replace.RemoveFenceRules, replace.APIServerRules, steps.ResultRules,
	)},
	// 1. Validate the job, take the lock and capture the cluster.
	{Name: "no checkpoint yet", When: untouched, Rules: slices.Concat(steps.ValidateRules, steps.StartRules)},
	// 2. Verify the snapshot, write the report and take the safety snapshot. Replace also stages both snapshots.
	{Name: "before any data change", When: state.Reversible, Rules: slices.Concat(
		live.DowntimeLimitRules, steps.AbortRules, steps.RecaptureRules, steps.RecordWaitRules, steps.ResolveRules, steps.VerifyRules,
		steps.ReportRules, replace.StageRules, steps.SafetyRules, steps.VerifySafetyRules, replace.StageSafetyRules,
	)},
	// 3, for Live. Stop the control planes and write the keys.
	{Name: "method Live", When: isLive, Rules: slices.Concat(
		live.ReadBackRules, live.LoadRules, live.ScaleDownRules, live.FinalSafetyRules, live.RecheckRules, live.WriteRules,
	)},
	// 3, for Replace. Keep Flux from creating an empty cluster, then delete the cluster and recreate it.
	{Name: "before the deletion", When: state.Reversible, Rules: slices.Concat(
		replace.SuspendRules, replace.KeepVolumesRules, replace.HalfRestoredRules, replace.FenceRules, replace.BeginDeleteRules,
	)},
	{Name: "from the intent to delete on", Rules: slices.Concat(
		replace.DeleteRules, replace.RecreateRules, replace.RollbackRules, replace.HealthRules,
	)},
}

// Decide returns the decision of the first rule that applies.
func Decide(s state.Observed) steps.Decision {
	d := Table.Decide(s)
	if d.Verb == statemachine.Fail {
		d.Message += replace.OrphanedNote(s)
	}
	return d
}

// untouched reports whether there is no checkpoint yet, and so nothing to undo.
func untouched(s state.Observed) bool { return s.Checkpoint == nil && s.Request != nil }

// isLive reports whether a restore with the method Live is in progress.
func isLive(s state.Observed) bool {
	return s.Checkpoint != nil && s.Checkpoint.Live() && !state.Decided(s) && !s.Checkpoint.DeleteIntended
}
