package restorejob

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const (
	// scaleTimeout is how long API servers may take to stop, and how long they are waited for after scaling up.
	scaleTimeout = 5 * time.Minute
	// maxDowntime is how long control planes may be scaled down before the first write.
	maxDowntime = 10 * time.Minute
	// recheckPods is the requeue interval for Pods in a control plane's namespace, which no watch covers.
	recheckPods = 200 * time.Millisecond
)

// scaleDownRules stop the control planes of a live restore. They run after all slow steps.
var scaleDownRules = []rule{
	{Name: "BeginScaleDown",
		When: func(s state.Observed) bool { return !s.Checkpoint.ScaleDownIntended && s.Checkpoint.ScalesDown() },
		Then: func(s state.Observed) decision {
			return persist("BeginScaleDown", (*reconcileContext).beginScaleDown, backupsv1alpha1.ReasonSleeping, "scaling %s to zero",
				s.Checkpoint.Subject())
		}},
	{Name: "PauseOwner", When: anyControlPlane(observed.ControlPlane.OwnerActive), Then: func(s state.Observed) decision {
		return do("PauseOwner", forEachControlPlane(where(observed.ControlPlane.OwnerActive), kamaji.Scaler.PauseOwner),
			backupsv1alpha1.ReasonSleeping, "pausing the KamajiControlPlane of %s", s.Checkpoint.Subject())
	}},
	{Name: "ScaleDown", When: anyControlPlane(observed.ControlPlane.NeedsScaleDown), Then: func(s state.Observed) decision {
		return withStatus(do("ScaleDown", forEachControlPlane(where(observed.ControlPlane.NeedsScaleDown), kamaji.Scaler.ScaleToZero),
			backupsv1alpha1.ReasonSleeping, "scaling %s to zero%s", s.Checkpoint.Subject(), conflictNote(s)))
	}},
	{Name: "Pause", When: anyControlPlane(observed.ControlPlane.NeedsPause), Then: func(s state.Observed) decision {
		return do("Pause", forEachControlPlane(where(observed.ControlPlane.NeedsPause), kamaji.Scaler.Pause),
			backupsv1alpha1.ReasonSleeping, "pausing Kamaji's reconciliation of %s", s.Checkpoint.Subject())
	}},
	{Name: "AwaitScaleDown",
		When: func(s state.Observed) bool { return !allStopped(s) },
		Then: decideAwaitScaleDown},
}

// downtimeLimitRules bound the downtime before the first write. They precede every rule that waits.
var downtimeLimitRules = []rule{
	{Name: "ScaleDownTimedOut", When: scaleDownTimedOut, Then: func(s state.Observed) decision {
		return abortWith(backupsv1alpha1.ReasonSleepRefused, "the API servers of %s did not stop within %s: %s. No key was written",
			s.Checkpoint.Subject(), scaleTimeout, stopBlocker(s))
	}},
	{Name: "DowntimeExceeded", When: downtimeLimitReached, Then: func(s state.Observed) decision {
		return abortWith(backupsv1alpha1.ReasonDeadlineExceeded,
			"the write could not begin within %s of scaling %s to zero (last state: %s). "+
				"If the safety snapshot takes that long, take a backup and restore with spec.options.safetySnapshot: false. "+
				"No key was written",
			maxDowntime, s.Checkpoint.Subject(), s.Job.LastMessage)
	}},
	{Name: "StartedAgain",
		When: func(s state.Observed) bool { return s.Live.FinalSafety && anyControlPlane(hasAPIServers)(s) },
		Then: func(s state.Observed) decision {
			return abortWith(backupsv1alpha1.ReasonSleepRefused,
				"an API server of %s was started again during the safety snapshot, which may lack "+
					"its writes. Suspend what scales it or removes kamaji.clastix.io/paused, then create a new RestoreJob. "+
					"No key was written",
				s.Checkpoint.Subject())
		}},
}

// halfRestoredRules stop the control planes that are half restored in the Backup, before the cluster is replaced with it.
var halfRestoredRules = []rule{
	{Name: "StopHalfRestored", When: anyControlPlane(needsStop), Then: func(state.Observed) decision {
		return withStatus(do("StopHalfRestored", forEachControlPlane(where(needsStop), kamaji.Scaler.Stop), backupsv1alpha1.ReasonSleeping,
			"stopping the control planes that are half restored in the Backup"))
	}},
	{Name: "AwaitHalfRestored",
		When: func(s state.Observed) bool { return !allStopped(s) },
		Then: decideAwaitScaleDown},
}

// scaleUpRules scale control planes back up once the outcome is recorded, except those whose keys are half restored.
var scaleUpRules = []rule{
	{Name: "MarkHalfRestored", When: anySelected(needsHalfRestoredAnnotation), Then: func(state.Observed) decision {
		return do("MarkHalfRestored", forEachControlPlane(needsHalfRestoredAnnotation, kamaji.Scaler.MarkHalfRestored),
			backupsv1alpha1.ReasonSleeping, "annotating the control planes that are half restored")
	}},
	{Name: "ResumeOwner", When: anySelected(needsOwnerResume), Then: func(s state.Observed) decision {
		return do("ResumeOwner", forEachControlPlane(needsOwnerResume, kamaji.Scaler.ResumeOwner), backupsv1alpha1.ReasonWaking,
			"resuming the KamajiControlPlane of %s", s.Checkpoint.Subject())
	}},
	{Name: "ScaleUp", When: anySelected(needsScaleUp), Then: func(s state.Observed) decision {
		return do("ScaleUp", forEachControlPlane(needsScaleUp, kamaji.Scaler.ScaleUp), backupsv1alpha1.ReasonWaking, "scaling %s back up",
			s.Checkpoint.Subject())
	}},
	{Name: "RecordStoppedTime", When: stoppedTimeUnrecorded, Then: func(s state.Observed) decision {
		return persist("RecordStoppedTime", (*reconcileContext).recordStoppedTime, backupsv1alpha1.ReasonWaking,
			"recording how long %s was kept stopped", s.Checkpoint.Subject())
	}},
	{Name: "AwaitScaleUp", When: awaitsScaleUp, Then: func(s state.Observed) decision {
		return decide.Wait(recheckPods, backupsv1alpha1.ReasonWaking, "waiting until an API server of %s is ready", s.Checkpoint.Subject())
	}},
	{Name: "RecordDowntime", When: downtimeUnrecorded, Then: func(s state.Observed) decision {
		return persist("RecordDowntime", (*reconcileContext).recordDowntime, backupsv1alpha1.ReasonWaking, "recording the downtime of %s",
			s.Checkpoint.Subject())
	}},
}

func decideAwaitScaleDown(s state.Observed) decision {
	return decide.Wait(recheckPods, backupsv1alpha1.ReasonSleeping, "waiting until the API servers have stopped: %s%s",
		stopBlocker(s), conflictNote(s))
}

// selector chooses the control planes that a rule or an action applies to.
type selector func(state.Observed, observed.ControlPlane) bool

func where(is func(observed.ControlPlane) bool) selector {
	return func(_ state.Observed, p observed.ControlPlane) bool { return is(p) }
}

func anySelected(is selector) func(state.Observed) bool {
	return func(s state.Observed) bool {
		return slices.ContainsFunc(s.Live.ControlPlanes, func(p observed.ControlPlane) bool { return is(s, p) })
	}
}

func anyControlPlane(is func(observed.ControlPlane) bool) func(state.Observed) bool {
	return anySelected(where(is))
}

func hasAPIServers(p observed.ControlPlane) bool { return p.Deployed > 0 || p.Servers > 0 }

func needsStop(p observed.ControlPlane) bool {
	return p.OwnerActive() || p.NeedsScaleDown() || p.NeedsPause()
}

func needsHalfRestoredAnnotation(s state.Observed, p observed.ControlPlane) bool {
	widens := p.HalfRestoredPart != "" && p.HalfRestoredPart != s.Checkpoint.Part()
	return leavesHalfRestored(s, p) && (!p.HalfRestored || widens)
}

func needsOwnerResume(s state.Observed, p observed.ControlPlane) bool {
	return p.OwnerSuspendedByJob && !leavesHalfRestored(s, p)
}

func needsScaleUp(s state.Observed, p observed.ControlPlane) bool {
	return p.ScaledDownByJob && !leavesHalfRestored(s, p)
}

// allStopped reports whether no control plane has an API server left, and none can start one.
func allStopped(s state.Observed) bool {
	return !anyControlPlane(func(p observed.ControlPlane) bool { return !p.Stopped() })(s)
}

// stopBlocker says why the first control plane that has not stopped has not.
func stopBlocker(s state.Observed) string {
	for _, p := range s.Live.ControlPlanes {
		if !p.Stopped() {
			return p.WhyNotStopped()
		}
	}
	return ""
}

func scaleDownTimedOut(s state.Observed) bool {
	return scaledDownFor(s, scaleTimeout) && !allStopped(s)
}

func downtimeLimitReached(s state.Observed) bool { return scaledDownFor(s, maxDowntime) }

func scaledDownFor(s state.Observed, d time.Duration) bool {
	since := s.Checkpoint.ScaleDownAt
	if s.ActiveSince.After(since) { // no controller was running
		since = s.ActiveSince
	}
	return s.Checkpoint.ScaleDownIntended && !s.Checkpoint.WriteIntended && !s.Now.Before(since.Add(d))
}

// endsHalfRestored reports whether the restore ends between its first and last write. Its control planes stay scaled to zero, because
// their controllers would delete the disks of claims that are not restored yet. A later complete restore scales them up.
func endsHalfRestored(s state.Observed) bool {
	return state.Decided(s) && s.Checkpoint.WriteIntended && s.Checkpoint.Written == nil
}

// leavesHalfRestored reports whether the restore ends with only some of a control plane's keys in etcd: the write is unfinished, or the
// Backup has only some.
func leavesHalfRestored(s state.Observed, p observed.ControlPlane) bool {
	if !state.Decided(s) {
		return false
	}
	restored := s.Checkpoint.Written != nil ||
		(s.Checkpoint.DeleteIntended && s.Checkpoint.Outcome.Reason != backupsv1alpha1.ReasonRolledBack)
	return endsHalfRestored(s) || (restored && slices.Contains(s.Live.HalfInBackup, p.Name))
}

// wasScaledDown reports whether control planes were scaled down and are to come back, and their downtime is not recorded yet.
func wasScaledDown(s state.Observed) bool {
	return s.Checkpoint.ScaleDownIntended && s.Checkpoint.DowntimeSeconds == 0 && !endsHalfRestored(s)
}

func stoppedTimeUnrecorded(s state.Observed) bool {
	return wasScaledDown(s) && !s.Checkpoint.StoppedAt.IsZero() && s.Checkpoint.StoppedFor == 0
}

// awaitsScaleUp reports whether a control plane was scaled up and has no ready API server yet. An aborted job does not wait for that.
func awaitsScaleUp(s state.Observed) bool {
	aborted := s.Job.Deleting && !s.Checkpoint.WriteIntended
	scaledUp := s.Checkpoint.StoppedAt.Add(s.Checkpoint.StoppedFor)
	since := slices.MaxFunc([]time.Time{s.Checkpoint.Outcome.At.Time, scaledUp, s.ActiveSince}, time.Time.Compare)
	return wasScaledDown(s) && !aborted && anyControlPlane(observed.ControlPlane.Starting)(s) && s.Now.Before(since.Add(scaleTimeout))
}

// unreadyControlPlanes describes the control planes whose API servers the restore has restarted in vain. Call it after the waits for them.
func unreadyControlPlanes(s state.Observed) []string {
	unready := slices.Clone(s.APIServers.NotReady)
	for _, p := range s.Live.ControlPlanes {
		switch {
		case !wasScaledDown(s) || !p.Starting():
		case p.Failure != "":
			unready = append(unready, p.Name+" ("+status.Brief(p.Failure)+")")
		default:
			unready = append(unready, p.Name)
		}
	}
	return unready
}

func decideControlPlaneNotReady(s state.Observed) decision {
	remedy := "Read the log of its Pods"
	if s.Safety.Backup != "" {
		remedy += fmt.Sprintf(". If the restored data is the cause, restore Backup %q, which holds the previous state", s.Safety.Backup)
	}
	return decide.Fail(backupsv1alpha1.ReasonControlPlaneNotReady, "the data was restored, but the API server of %s did not become ready. %s%s",
		joinNames(unreadyControlPlanes(s)), remedy, aftermathNote(s))
}

// downtimeUnrecorded reports whether all control planes serve again, and their downtime is not recorded yet.
func downtimeUnrecorded(s state.Observed) bool {
	return wasScaledDown(s) && anyControlPlane(func(p observed.ControlPlane) bool { return p.Ready > 0 })(s) &&
		!anyControlPlane(observed.ControlPlane.Starting)(s)
}

// scaler scales control planes for this restore. After a complete restore it also scales up those that another restore left stopped.
func (rc *reconcileContext) scaler() kamaji.Scaler {
	return kamaji.Scaler{
		Client: rc.Client, Reader: rc.Reader, Job: rc.Job.UID, RestoredAll: rc.Checkpoint.Written != nil || replaced(rc.Checkpoint),
		Part: rc.Checkpoint.Part(),
	}
}

// forEachControlPlane returns an action that changes all selected control planes. The next reconcile finds those for which it failed.
func forEachControlPlane(is selector, change func(kamaji.Scaler, context.Context, *kamaji.ControlPlane) error) actionFunc {
	return func(rc *reconcileContext, ctx context.Context) error {
		if err := rc.recordConflict(ctx); err != nil {
			return err
		}
		var all error
		for _, p := range rc.ControlPlanes {
			if is(rc.State, p.Observed) {
				all = errors.Join(all, change(rc.scaler(), ctx, p))
			}
		}
		return all
	}
}

// recordConflict saves the field manager that has set replicas back, before our next change erases the evidence.
func (rc *reconcileContext) recordConflict(ctx context.Context) error {
	if rc.State.Live.ScaledBy == rc.Checkpoint.ScaledBy {
		return nil
	}
	rc.Checkpoint.ScaledBy = rc.State.Live.ScaledBy
	if err := rc.saveCheckpoint(ctx); err != nil {
		return err
	}
	rc.warn(backupsv1alpha1.ReasonReplicasConflict,
		"%s", strings.TrimPrefix(conflictNote(rc.State), "; "))
	return nil
}

// setStoppedAt sets the time at which all API servers had stopped. The caller saves it.
func (rc *reconcileContext) setStoppedAt() {
	if rc.Checkpoint.StoppedAt.IsZero() {
		rc.Checkpoint.StoppedAt = metav1.NewMicroTime(rc.Now())
	}
}

// recordDowntime also adds the downtime to the report, next to the estimate.
func (rc *reconcileContext) recordDowntime(ctx context.Context) error {
	rc.Checkpoint.DowntimeSeconds = max(1, int64(rc.State.Now.Sub(rc.Checkpoint.Steps[checkpoint.StepScaleDown].Time).Seconds()))
	err := rc.updateReport(ctx, nil, func(r *report.Report) {
		if r.Scope != nil {
			r.Scope.DowntimeSeconds, r.Scope.StoppedMilliseconds = rc.Checkpoint.DowntimeSeconds, rc.Checkpoint.StoppedMilliseconds
		}
	})
	if err != nil {
		return err
	}
	return rc.saveCheckpoint(ctx)
}

// controlPlanesNote ends the final message with what the restore did to control planes, whether it succeeded or not.
func controlPlanesNote(s state.Observed) string {
	var half []string
	for _, p := range s.Live.ControlPlanes {
		if leavesHalfRestored(s, p) && !endsHalfRestored(s) {
			half = append(half, p.Name)
		}
	}
	note := downtimeNote(s) + conflictNote(s)
	if len(half) > 0 {
		note += fmt.Sprintf(". Half restored in the Backup, and therefore left scaled to zero: %s. Restore a complete Backup with "+
			"spec.options.controlPlane to scale each back up", strings.Join(half, ", "))
	}
	return note
}

func downtimeNote(s state.Observed) string {
	r := s.Checkpoint
	switch {
	case r.DowntimeSeconds > 0 && r.Written == nil:
		return fmt.Sprintf("; %s was scaled to zero and back up, with a downtime of up to %ds", r.Subject(), r.DowntimeSeconds)
	case r.DowntimeSeconds > 0 && r.StoppedFor > 0:
		return fmt.Sprintf("; the API servers of %s were back after %ds, including %.1fs for the snapshot and the write",
			r.Subject(), r.DowntimeSeconds, r.StoppedFor.Seconds())
	case r.DowntimeSeconds > 0:
		return fmt.Sprintf("; the API servers of %s were back after %ds", r.Subject(), r.DowntimeSeconds)
	case r.ScaleDownIntended && (endsHalfRestored(s) || anyControlPlane(observed.ControlPlane.Starting)(s)):
		return fmt.Sprintf("; downtime of %s: %ds when the job ended, and no API server was ready yet",
			r.Subject(), int64(s.Now.Sub(r.ScaleDownAt).Seconds()))
	}
	return ""
}

// conflictNote names the field manager that has set the replicas of a control plane back.
func conflictNote(s state.Observed) string {
	if s.Live.ScaledBy == "" {
		return ""
	}
	return fmt.Sprintf("; field manager %q set spec.controlPlane.deployment.replicas back during the restore", s.Live.ScaledBy)
}

func (rc *reconcileContext) beginScaleDown(ctx context.Context) error {
	rc.Checkpoint.SetIntent(checkpoint.StepScaleDown, rc.Now())
	return rc.saveCheckpoint(ctx)
}

func (rc *reconcileContext) recordStoppedTime(ctx context.Context) error {
	rc.Checkpoint.StoppedMilliseconds = max(1, rc.Now().Sub(rc.Checkpoint.StoppedAt.Time).Milliseconds())
	return rc.saveCheckpoint(ctx)
}
