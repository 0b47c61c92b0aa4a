package steps

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// HistoryRules add a successful restore to the EtcdCluster's history.
var HistoryRules = []Rule{
	{
		Name: "RecordHistory",
		When: NeedsHistory,
		Then: func(state.Observed) Decision {
			return Do("RecordHistory", recordHistory, backupsv1alpha1.ReasonResuming,
				"adding the restore to the EtcdCluster's history").With(Detail{Refresh: true})
		},
	},
}

// KeepCheckpointRules keep the checkpoint after the job ends, if no other copy of the cluster's spec is left.
var KeepCheckpointRules = []Rule{
	{
		Name: "KeepCheckpoint",
		When: func(s state.Observed) bool { return !s.Checkpoint.Outcome.KeepCheckpoint && specOnlyInCheckpoint(s) },
		Then: func(state.Observed) Decision {
			return Persist("KeepCheckpoint", keepCheckpoint, backupsv1alpha1.ReasonManualActionRequired,
				"there is no cluster: the captured spec is kept for a new RestoreJob")
		},
	},
}

// ResultRules write the outcome to the status.
var ResultRules = []Rule{
	{Name: "TargetLost", When: func(s state.Observed) bool { return s.Target.Lost != "" }, Then: decideTargetLost},
	{Name: "RecordNewestState", When: needsNewestState, Then: decideRecordNewestState},
	{
		Name: "ControlPlaneNotReady",
		When: func(s state.Observed) bool { return s.Checkpoint.Outcome.Succeeded && len(unreadyControlPlanes(s)) > 0 },
		Then: decideControlPlaneNotReady,
	},
	{Name: "StampSafety", When: needsSafetyStamp, Then: decideStampSafety},
	{
		Name: "Succeeded",
		When: func(s state.Observed) bool { return s.Checkpoint.Outcome.Succeeded },
		Then: decideSucceeded,
	},
	{
		Name: "Failed",
		When: Always,
		Then: func(s state.Observed) Decision {
			return Decide.Fail(s.Checkpoint.Outcome.Reason, "%s%s", s.Checkpoint.Outcome.Message, failureNote(s))
		},
	},
}

func decideSucceeded(s state.Observed) Decision {
	result := resultOf(s)
	message := report.Sentences(result) + checkpoint.WarningSentences(s.Checkpoint.FinalWarnings())
	return Decide.Succeed(s.Checkpoint.Outcome.Reason, "%s", message).WithAction(reportResult(result))
}

// resultOf returns the sentences of a successful job's final message, up to its warnings.
func resultOf(s state.Observed) []checkpoint.Note {
	outcome := s.Checkpoint.Outcome
	result := []checkpoint.Note{{Code: checkpoint.CodeOutcome, Text: outcome.Message + emptiedNote(s.Checkpoint) + aftermathNote(s)}}
	if outcome.KeepSecret != "" {
		result = append(result, checkpoint.Note{Code: checkpoint.CodeKeepSecret, Text: outcome.KeepSecret})
	}
	if target := DescribeTarget(s.Checkpoint); target != "" {
		result = append(result, checkpoint.Note{Code: checkpoint.CodeRecoveryTarget, Text: "Recovery target: " + target})
	}
	if sentence := safetySentence(s); sentence != "" {
		note := checkpoint.Note{Code: checkpoint.CodeSafetySnapshot, Text: sentence}
		result = append(result, note.Naming(s.Safety.Backup))
	}
	if safety := s.Checkpoint.Safety; safety.Wanted() && !safety.ExpiresAt.IsZero() {
		expiry := "The safety snapshot expires after " + text.Time(safety.ExpiresAt.Time)
		result = append(result, checkpoint.Note{Code: checkpoint.CodeSafetyExpiry, Text: expiry})
	}
	return result
}

// RecordOutcome saves how the restore ends. The rules of the phase "outcome recorded" then carry it out.
func RecordOutcome(outcome state.Outcome) Decision {
	save := func(ctx context.Context, rc *Context) error { return rc.SaveOutcome(ctx, outcome) }
	d := Persist("RecordOutcome", save, outcome.Reason, "%s", outcome.Message)
	return d.With(Detail{Outcome: outcome, Retry: RetryForever})
}

// SaveOutcome stops the job's background work, and saves the outcome in the checkpoint.
func (rc *Context) SaveOutcome(ctx context.Context, outcome state.Outcome) error {
	rc.Background.Stop(rc.Job.UID)
	if outcome.Succeeded {
		rc.warnAboutStoppedClusters(ctx)
		rc.Checkpoint.NewestStatePending = rc.replacesGoodState()
	}
	outcome.At = metav1.NewTime(rc.Now())
	rc.Checkpoint.Outcome = &outcome
	return rc.SaveCheckpoint(ctx)
}

// restoredData reports whether the outcome is recorded, is a success, and is not that of a dry run.
func restoredData(s state.Observed) bool {
	if !state.Decided(s) {
		return false
	}
	return s.Checkpoint.Outcome.Succeeded && !s.Checkpoint.DryRun
}

// NeedsHistory reports whether a restore has succeeded and is not in its cluster's history yet.
func NeedsHistory(s state.Observed) bool {
	if !restoredData(s) {
		return false
	}
	if s.Cluster == nil || s.Cluster.Deleting {
		return false
	}
	// The data are in the cluster that this restore has created, or for a live restore in the existing cluster.
	hasRestoredData := s.Ours() || s.Checkpoint.Live()
	return hasRestoredData && !s.Cluster.RestoreListed
}

func recordHistory(ctx context.Context, rc *Context) error { return rc.saveHistory(ctx, false) }

func (rc *Context) saveHistory(ctx context.Context, failed bool) error {
	after := rc.Cluster.DeepCopy()
	if err := clusterspec.AddToHistory(after, rc.Checkpoint, failed); err != nil {
		return err
	}
	return rc.PatchCluster(ctx, after, "add the restore to the EtcdCluster's history")
}

// specOnlyInCheckpoint reports whether the captured cluster is gone although its application is not being deleted.
func specOnlyInCheckpoint(s state.Observed) bool {
	if s.Checkpoint.DryRun || s.ClusterUnwanted() {
		return false
	}
	return s.Checkpoint.SpecFrom == checkpoint.FromLive && !s.Bootstrapped()
}

func keepCheckpoint(ctx context.Context, rc *Context) error {
	rc.Checkpoint.Outcome.KeepCheckpoint = true
	return rc.SaveCheckpoint(ctx)
}

// DecideExtendDeadline gives a controller that took over after the deadline time to finish.
func DecideExtendDeadline(s state.Observed) Decision {
	d := Persist("ExtendDeadline", extendDeadline, backupsv1alpha1.ReasonProgressing,
		"the deadline passed while no controller was running: it is extended until %s",
		text.Time(s.GraceUntil()))
	return d.With(Detail{Retry: RetryForever})
}

func extendDeadline(ctx context.Context, rc *Context) error {
	rc.Checkpoint.GraceUntil = new(metav1.NewTime(rc.State.GraceUntil()))
	return rc.SaveCheckpoint(ctx)
}

// MayResume reports whether the HelmRelease can be resumed without the risk that Flux creates an empty cluster. That
// needs a cluster that has formed a quorum, unless the release or its namespace is being deleted. s.Release must not be
// nil, and the outcome must be recorded.
func MayResume(s state.Observed) bool {
	beingDeleted := s.Release.Deleting || s.Namespace.Terminating
	return beingDeleted || resumesOntoCluster(s)
}

// resumesOntoCluster reports whether the outcome asks to resume the HelmRelease, and a cluster exists that has formed a
// quorum.
func resumesOntoCluster(s state.Observed) bool {
	return s.Checkpoint.Outcome.Resume && s.Bootstrapped()
}

// FenceUnneeded reports whether this restore may remove the fence. The fence keeps Flux from creating an empty
// EtcdCluster. It is no longer needed if the application is being deleted, or if a working cluster exists and the
// HelmRelease is to be resumed.
func FenceUnneeded(s state.Observed) bool {
	// A restore that deleted nothing removes only its own fence.
	if !s.Checkpoint.HasIntent(checkpoint.StepDelete) && !s.Lock.FenceMine {
		return false
	}
	return s.Namespace.Terminating || s.ReleaseDeleted() || resumesOntoCluster(s)
}

// failureNote returns the end of a failed job's message.
func failureNote(s state.Observed) string {
	if sentence := safetySentence(s); sentence != "" {
		return aftermathNote(s) + ". " + sentence
	}
	return aftermathNote(s)
}

// aftermathNote continues the message of the outcome. It says what happened to the control planes. It also names what
// is left behind: a suspended HelmRelease, an unfinished uninstall, the old volumes or the fence.
func aftermathNote(s state.Observed) string {
	note := controlPlanesNote(s)
	if s.Target.Note != "" {
		note += ". " + s.Target.Note
	}
	if staysSuspendedDespiteOutcome(s) {
		note += SuspendedNote(s) + ": create a new RestoreJob"
	}
	if s.Checkpoint.UninstallLeftovers != "" {
		note += ". " + s.Checkpoint.UninstallLeftovers
	}
	if kept := s.Volumes.Kept; len(kept) > 0 {
		until := text.Time(s.Volumes.Until)
		if !s.Checkpoint.Outcome.Succeeded || len(unreadyControlPlanes(s)) > 0 {
			until = "a later Replace has succeeded, and at least until " + until
		}
		note += fmt.Sprintf(". The old volumes are kept until %s: %s", until, strings.Join(kept, ", "))
	}
	return note + fenceNote(s)
}

// safetySentence names the newest safety snapshot of a live restore that has written keys, and the writes that it lacks.
func safetySentence(s state.Observed) string {
	safety := s.Checkpoint.Safety
	if !s.Checkpoint.HasIntent(checkpoint.StepWrite) || !safety.Wanted() {
		return ""
	}
	note := fmt.Sprintf("The safety snapshot, Backup %q, ", s.Safety.Backup)
	if safety.Final {
		return note + "has every write from before the API servers stopped"
	}

	takenAt := "it was taken"
	if !safety.TakenAt.IsZero() {
		takenAt = text.Time(safety.TakenAt.Time)
	}
	return note + "lacks the writes since " + takenAt
}

// staysSuspendedDespiteOutcome reports whether the outcome was to resume the HelmRelease, but it stays suspended
// because there is no working cluster.
func staysSuspendedDespiteOutcome(s state.Observed) bool {
	if s.Release == nil || !s.Release.Suspended {
		return false
	}
	return s.Checkpoint.Outcome.Resume && !MayResume(s)
}

// SuspendedNote says that the HelmRelease was left suspended. It uses the past tense, so that it stays true if a user
// resumes the release.
func SuspendedNote(s state.Observed) string {
	if s.Release == nil {
		return ""
	}
	return fmt.Sprintf("; HelmRelease %q was left suspended, because it would have created an empty cluster",
		s.Release.Name)
}

// fenceNote says how to remove a fence that stays.
func fenceNote(s state.Observed) string {
	if !s.Lock.Fence || FenceUnneeded(s) {
		return ""
	}
	return fmt.Sprintf(". Until a restore succeeds, only a RestoreJob can create the EtcdCluster; "+
		"to allow an empty one: kubectl -n %s delete lease %s", s.Lock.Namespace, s.Lock.Name)
}
