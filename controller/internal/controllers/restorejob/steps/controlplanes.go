package steps

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// RecheckPods is the requeue interval for Pods in a control plane's namespace, which no watch covers.
const RecheckPods = 200 * time.Millisecond

// ScaleUpRules scale control planes back up once the outcome is recorded. A control plane is half restored if etcd has
// only some of its keys. Such a control plane stays at zero.
var ScaleUpRules = []Rule{
	{
		Name: "MarkHalfRestored",
		When: AnySelected(needsHalfRestoredAnnotation),
		Then: func(state.Observed) Decision {
			annotate := ForEachControlPlane(needsHalfRestoredAnnotation, kamaji.Scaler.MarkHalfRestored)
			return Do("MarkHalfRestored", annotate, backupsv1alpha1.ReasonSleeping,
				"annotating the control planes that are half restored")
		},
	},
	{
		Name: "ResumeOwner",
		When: AnySelected(needsOwnerResume),
		Then: func(s state.Observed) Decision {
			resume := ForEachControlPlane(needsOwnerResume, kamaji.Scaler.ResumeOwner)
			return Do("ResumeOwner", resume, backupsv1alpha1.ReasonWaking,
				"resuming the KamajiControlPlane of %s", s.Checkpoint.Subject())
		},
	},
	{
		Name: "ScaleUp",
		When: AnySelected(needsScaleUp),
		Then: func(s state.Observed) Decision {
			scaleUp := ForEachControlPlane(needsScaleUp, kamaji.Scaler.ScaleUp)
			return Do("ScaleUp", scaleUp, backupsv1alpha1.ReasonWaking, "scaling %s back up", s.Checkpoint.Subject())
		},
	},
}

// DecideAwaitScaleDown waits until all API servers have stopped. Shortening their grace periods is part of the wait,
// because a rule of its own would repeat without a pause if the deletion is refused.
func DecideAwaitScaleDown(s state.Observed) Decision {
	wait := Decide.Wait(RecheckPods, backupsv1alpha1.ReasonSleeping,
		"waiting until the API servers have stopped: %s%s", StopBlocker(s), ConflictNote(s))
	if slices.ContainsFunc(s.Live.ControlPlanes, func(p observed.ControlPlane) bool { return p.DeletedWhileStarting }) {
		wait.Action.Name = "ShortenGracePeriods"
		wait.Action.Do = (*Context).shortenGracePeriods
	}
	return wait
}

func (rc *Context) shortenGracePeriods(ctx context.Context) error {
	for _, controlPlane := range rc.ControlPlanes {
		rc.Scaler().ShortenGracePeriods(ctx, controlPlane)
	}
	return nil
}

// Selector chooses the control planes that a rule or an action applies to.
type Selector func(state.Observed, observed.ControlPlane) bool

// Where returns a Selector that looks only at the control plane.
func Where(matches func(observed.ControlPlane) bool) Selector {
	return func(_ state.Observed, controlPlane observed.ControlPlane) bool { return matches(controlPlane) }
}

// AnySelected returns a rule's condition, which holds if the Selector chooses any of the restore's control planes.
func AnySelected(selects Selector) func(state.Observed) bool {
	return func(s state.Observed) bool {
		for _, controlPlane := range s.Live.ControlPlanes {
			if selects(s, controlPlane) {
				return true
			}
		}
		return false
	}
}

// AnyControlPlane returns a rule's condition, which holds if any of the restore's control planes matches.
func AnyControlPlane(matches func(observed.ControlPlane) bool) func(state.Observed) bool {
	return AnySelected(Where(matches))
}

// needsHalfRestoredAnnotation reports whether a control plane ends half restored, and the annotation that says so is
// missing or covers too little.
func needsHalfRestoredAnnotation(s state.Observed, controlPlane observed.ControlPlane) bool {
	if !mustStayStopped(s, controlPlane) {
		return false
	}
	if !controlPlane.HalfRestored {
		return true
	}

	// An earlier restore may have annotated only its own selection, such as one namespace. If this restore has another
	// selection, the annotation must be widened to the whole control plane.
	annotatedPart := controlPlane.HalfRestoredPart
	return annotatedPart != "" && annotatedPart != s.Checkpoint.Part()
}

// needsOwnerResume reports whether the restore has yet to resume the KamajiControlPlane that owns a control plane.
func needsOwnerResume(s state.Observed, controlPlane observed.ControlPlane) bool {
	return controlPlane.OwnerSuspendedByJob && !mustStayStopped(s, controlPlane)
}

func needsScaleUp(s state.Observed, controlPlane observed.ControlPlane) bool {
	return controlPlane.ScaledDownByJob && !mustStayStopped(s, controlPlane)
}

// AllStopped reports whether no control plane has an API server left, and none can start an API server.
func AllStopped(s state.Observed) bool {
	for _, controlPlane := range s.Live.ControlPlanes {
		if !controlPlane.Stopped() {
			return false
		}
	}
	return true
}

// StopBlocker finds the first control plane that has not stopped, and says what keeps it from stopping. It returns ""
// if all have stopped.
func StopBlocker(s state.Observed) string {
	for _, controlPlane := range s.Live.ControlPlanes {
		if !controlPlane.Stopped() {
			return controlPlane.WhyNotStopped()
		}
	}
	return ""
}

// EndsHalfRestored reports whether the restore ends between its first and last write.
//
// The control planes then stay scaled to zero. Otherwise their controllers would delete the disks of
// PersistentVolumeClaims that are not restored yet. A later complete restore scales them up.
func EndsHalfRestored(s state.Observed) bool {
	// How the restore ends is known only once it is Decided, which means that its outcome is recorded.
	if !state.Decided(s) {
		return false
	}
	// An undelete is safe to stop at any key, because it is designed to write beside running controllers.
	if s.Checkpoint.Undeletes() {
		return false
	}
	return s.Checkpoint.HasIntent(checkpoint.StepWrite) && s.Checkpoint.Written == nil
}

// mustStayStopped reports whether the restore ends with only some of a control plane's keys in etcd. There are two
// causes: the write is unfinished (EndsHalfRestored), or the Backup itself has only some of the keys.
func mustStayStopped(s state.Observed, controlPlane observed.ControlPlane) bool {
	// How the restore ends is known only once it is Decided, which means that its outcome is recorded.
	if !state.Decided(s) {
		return false
	}
	if EndsHalfRestored(s) {
		return true
	}

	wroteAllKeys := s.Checkpoint.Written != nil
	// Unlike in Replaced, a failed restore counts too. It can leave a cluster that serves the Backup's data, as with
	// the reason Incomplete. Only a rollback is known to have brought the previous data back.
	rolledBack := s.Checkpoint.Outcome.Reason == backupsv1alpha1.ReasonRolledBack
	mayHaveReplacedCluster := s.Checkpoint.HasIntent(checkpoint.StepDelete) && !rolledBack
	mayHaveBackupData := wroteAllKeys || mayHaveReplacedCluster
	return mayHaveBackupData && slices.Contains(s.Live.HalfInBackup, controlPlane.Name)
}

// WasScaledDown reports whether the restore has scaled control planes down and has yet to record their downtime. It is
// false after an unfinished write, because the control planes then stay at zero.
func WasScaledDown(s state.Observed) bool {
	inDowntime := s.Checkpoint.HasIntent(checkpoint.StepScaleDown) && s.Checkpoint.DowntimeSeconds == 0
	return inDowntime && !EndsHalfRestored(s)
}

// unreadyControlPlanes describes the control planes whose API servers were restarted and did not become ready. Call it
// only from rules that come after the wait for these API servers. Earlier, it would list servers that are still
// starting.
func unreadyControlPlanes(s state.Observed) []string {
	if !WasScaledDown(s) {
		return s.APIServers.NotReady
	}
	return slices.Concat(s.APIServers.NotReady, StartingControlPlanes(s))
}

// StartingControlPlanes describes the control planes that were scaled up and have no ready API server, with the cause
// if it is known.
func StartingControlPlanes(s state.Observed) []string {
	var unready []string
	for _, controlPlane := range s.Live.ControlPlanes {
		if !controlPlane.Starting() {
			continue
		}
		description := controlPlane.Name
		if controlPlane.Failure != "" {
			description += " (" + status.Brief(controlPlane.Failure) + ")"
		}
		unready = append(unready, description)
	}
	return unready
}

func decideControlPlaneNotReady(s state.Observed) Decision {
	return Decide.Fail(backupsv1alpha1.ReasonControlPlaneNotReady,
		"the data was restored, but the API server of %s did not become ready. "+
			"Read the log of its Pods, to see whether the restored data is the cause%s",
		JoinNames(unreadyControlPlanes(s)), failureNote(s)).
		WithAction(statemachine.Action[*Context]{Name: "ReportResult", Do: (*Context).reportUnreadyControlPlane})
}

// reportUnreadyControlPlane keeps the old volumes of a Replace from expiring, because the restored data may be unusable.
func (rc *Context) reportUnreadyControlPlane(ctx context.Context) error {
	if rc.State.Ours() && clusterspec.CreatedBy(rc.Cluster) == rc.Job.Name {
		if err := rc.saveHistory(ctx, true); err != nil {
			return err
		}
	}
	return reportResult(nil).Do(rc, ctx)
}

// Scaler returns the Scaler of this restore. After a complete restore, the Scaler also scales up the control planes
// that another restore left stopped.
func (rc *Context) Scaler() kamaji.Scaler {
	return kamaji.Scaler{
		Client:      rc.Client,
		Reader:      rc.Uncached,
		Job:         rc.Job.UID,
		RestoredAll: rc.Checkpoint.Written != nil || Replaced(rc.Checkpoint),
		Part:        rc.Checkpoint.Part(),
	}
}

// Replaced reports whether the cluster was successfully recreated from the Backup.
func Replaced(cp *checkpoint.Checkpoint) bool {
	if cp.Live() || cp.DryRun {
		return false
	}
	return cp.Outcome != nil && cp.Outcome.Succeeded
}

// ForEachControlPlane returns an action that calls change for each selected control plane. The action first calls
// recordConflict. If one change fails, the action continues with the others, and the next reconcile tries again.
func ForEachControlPlane(
	selects Selector, change func(kamaji.Scaler, context.Context, *kamaji.ControlPlane) error,
) Action {
	return func(ctx context.Context, rc *Context) error {
		if err := rc.recordConflict(ctx); err != nil {
			return err
		}

		var errs error
		for _, controlPlane := range rc.ControlPlanes {
			if selects(rc.State, controlPlane.Observed) {
				errs = errors.Join(errs, change(rc.Scaler(), ctx, controlPlane))
			}
		}
		return errs
	}
}

// recordConflict saves which field manager has undone the scale-down of a control plane, and emits a warning. It must
// run before the restore sets the replicas again, because that overwrites the field manager.
func (rc *Context) recordConflict(ctx context.Context) error {
	if rc.State.Live.ScaledBy == rc.Checkpoint.ScaledBy {
		return nil
	}

	rc.Checkpoint.ScaledBy = rc.State.Live.ScaledBy
	if err := rc.SaveCheckpoint(ctx); err != nil {
		return err
	}
	rc.Warn(backupsv1alpha1.ReasonReplicasConflict, "%s", strings.TrimPrefix(ConflictNote(rc.State), "; "))
	return nil
}
