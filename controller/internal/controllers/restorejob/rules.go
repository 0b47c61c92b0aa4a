package restorejob

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/live"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Table lists the rules of a RestoreJob. In each reconcile, the first rule whose phase and condition hold decides.
//
// The comments number the phases in the order in which a restore passes through them. The first two phases have no
// number, because they apply after the end of a restore, or in place of its start.
var Table = statemachine.Table[state.Observed, *steps.Context, steps.Detail]{
	{Name: "ended", When: state.Terminal, Rules: slices.Concat(
		steps.FinishedRules, replace.DeleteStagedRules, steps.CleanupRules, replace.OrphanedReleaseRules,
		steps.RemoveFinalizerRules,
	)},
	{Name: "already run, or deleted early", Rules: steps.EarlyExitRules},

	// 4. The status reports the outcome only after everything that users can see is back in order.
	{Name: "outcome recorded", When: state.Decided, Rules: slices.Concat(
		replace.PurgeRules, steps.ScaleUpRules, steps.FlushUndoRules, live.DowntimeRules,
		steps.AwaitUndoRules, steps.DiscardSafetyRules,
		replace.FinalizeClusterRules, steps.HistoryRules, replace.ReleaseVolumesRules, steps.KeepCheckpointRules,
		replace.ResumeRules, replace.RemoveFenceRules, replace.APIServerRules, steps.ResultRules,
	)},

	// 1. Validate the job, take the lock and capture the cluster.
	{Name: "no checkpoint yet", When: awaitsCheckpoint, Rules: steps.AnnotateRefused(
		steps.ValidateRules, steps.StartRules,
	)},

	// 2. Verify the snapshot, write the report and take the safety snapshot. Replace also stages the snapshot,
	// and checks that a new member can download from the store.
	{Name: "before any data change", When: state.Reversible, Rules: slices.Concat(
		live.DowntimeLimitRules, steps.AbortRules, steps.RecaptureRules, steps.RecordWaitRules,
		steps.ResolveRules, steps.EarlySafetyRules, steps.VerifyRules, replace.CheckDownloadRules, steps.ReportRules,
		replace.StageRules, steps.SafetyRules, steps.VerifySafetyRules, replace.AwaitDownloadRules,
	)},

	// 3, for Live. Stop the control planes and write the keys.
	{Name: "method Live", When: liveInProgress, Rules: slices.Concat(
		live.ReadBackRules, live.RetakeSafetyRules, live.LoadRules, live.ScaleDownRules, live.RecheckRules,
		live.FinalSafetyRules, live.WriteRules,
	)},

	// 3, for Replace. Keep Flux from creating an empty cluster, then delete the cluster and recreate it.
	{Name: "before the deletion", When: state.Reversible, Rules: slices.Concat(
		replace.SuspendRules, replace.KeepVolumesRules, replace.HalfRestoredRules, replace.FenceRules,
		replace.BeginDeleteRules,
	)},
	{Name: "from the intent to delete on", Rules: slices.Concat(
		replace.DeleteRules, replace.RecreateRules, replace.HashRules, replace.StageSafetyRules,
		replace.RollbackRules, replace.HealthRules,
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

// awaitsCheckpoint reports whether the request was read and there is no checkpoint yet, and so nothing to undo.
func awaitsCheckpoint(s state.Observed) bool { return s.Checkpoint == nil && s.Request != nil }

// liveInProgress reports whether a restore with the method Live is in progress.
func liveInProgress(s state.Observed) bool {
	if s.Checkpoint == nil || state.Decided(s) {
		return false
	}
	return s.Checkpoint.Live() && !s.Checkpoint.HasIntent(checkpoint.StepDelete)
}
