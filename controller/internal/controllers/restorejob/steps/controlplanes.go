package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// RecheckPods is the requeue interval for Pods in a control plane's namespace, which no watch covers.
const RecheckPods = 200 * time.Millisecond

// ScaleUpRules scale control planes back up once the outcome is recorded, except those whose keys are half restored.
var ScaleUpRules = []Rule{
	{Name: "MarkHalfRestored", When: anySelected(needsHalfRestoredAnnotation), Then: func(state.Observed) Decision {
		return Do("MarkHalfRestored", ForEachControlPlane(needsHalfRestoredAnnotation, kamaji.Scaler.MarkHalfRestored),
			backupsv1alpha1.ReasonSleeping, "annotating the control planes that are half restored")
	}},
	{Name: "ResumeOwner", When: anySelected(needsOwnerResume), Then: func(s state.Observed) Decision {
		return Do("ResumeOwner", ForEachControlPlane(needsOwnerResume, kamaji.Scaler.ResumeOwner), backupsv1alpha1.ReasonWaking,
			"resuming the KamajiControlPlane of %s", s.Checkpoint.Subject())
	}},
	{Name: "ScaleUp", When: anySelected(needsScaleUp), Then: func(s state.Observed) Decision {
		return Do("ScaleUp", ForEachControlPlane(needsScaleUp, kamaji.Scaler.ScaleUp), backupsv1alpha1.ReasonWaking, "scaling %s back up",
			s.Checkpoint.Subject())
	}},
}

// DecideAwaitScaleDown waits until all API servers have stopped.
func DecideAwaitScaleDown(s state.Observed) Decision {
	return Decide.Wait(RecheckPods, backupsv1alpha1.ReasonSleeping, "waiting until the API servers have stopped: %s%s",
		StopBlocker(s), ConflictNote(s))
}

// Selector chooses the control planes that a rule or an action applies to.
type Selector func(state.Observed, observed.ControlPlane) bool

// Where returns a Selector that looks only at the control plane.
func Where(is func(observed.ControlPlane) bool) Selector {
	return func(_ state.Observed, p observed.ControlPlane) bool { return is(p) }
}

func anySelected(is Selector) func(state.Observed) bool {
	return func(s state.Observed) bool {
		return slices.ContainsFunc(s.Live.ControlPlanes, func(p observed.ControlPlane) bool { return is(s, p) })
	}
}

// AnyControlPlane returns a condition that holds if one of the restore's control planes matches.
func AnyControlPlane(is func(observed.ControlPlane) bool) func(state.Observed) bool {
	return anySelected(Where(is))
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

// AllStopped reports whether no control plane has an API server left, and none can start one.
func AllStopped(s state.Observed) bool {
	return !AnyControlPlane(func(p observed.ControlPlane) bool { return !p.Stopped() })(s)
}

// StopBlocker says why the first control plane that has not stopped has not.
func StopBlocker(s state.Observed) string {
	for _, p := range s.Live.ControlPlanes {
		if !p.Stopped() {
			return p.WhyNotStopped()
		}
	}
	return ""
}

// EndsHalfRestored reports whether the restore ends between its first and last write. Its control planes stay scaled to zero, because
// their controllers would delete the disks of claims that are not restored yet. A later complete restore scales them up.
// An undelete is safe to stop at any key, because it is written for running controllers.
func EndsHalfRestored(s state.Observed) bool {
	return state.Decided(s) && s.Checkpoint.WriteIntended && s.Checkpoint.Written == nil && !s.Checkpoint.Undeletes()
}

// leavesHalfRestored reports whether the restore ends with only some of a control plane's keys in etcd: the write is unfinished, or the
// Backup has only some.
func leavesHalfRestored(s state.Observed, p observed.ControlPlane) bool {
	if !state.Decided(s) {
		return false
	}
	restored := s.Checkpoint.Written != nil ||
		(s.Checkpoint.DeleteIntended && s.Checkpoint.Outcome.Reason != backupsv1alpha1.ReasonRolledBack)
	return EndsHalfRestored(s) || (restored && slices.Contains(s.Live.HalfInBackup, p.Name))
}

// WasScaledDown reports whether control planes were scaled down and are to come back, and their downtime is not recorded yet.
func WasScaledDown(s state.Observed) bool {
	return s.Checkpoint.ScaleDownIntended && s.Checkpoint.DowntimeSeconds == 0 && !EndsHalfRestored(s)
}

// unreadyControlPlanes describes the control planes whose API servers the restore has restarted in vain. Call it after the waits for them.
func unreadyControlPlanes(s state.Observed) []string {
	unready := slices.Clone(s.APIServers.NotReady)
	for _, p := range s.Live.ControlPlanes {
		switch {
		case !WasScaledDown(s) || !p.Starting():
		case p.Failure != "":
			unready = append(unready, p.Name+" ("+status.Brief(p.Failure)+")")
		default:
			unready = append(unready, p.Name)
		}
	}
	return unready
}

func decideControlPlaneNotReady(s state.Observed) Decision {
	remedy := "Read the log of its Pods"
	if s.Safety.Backup != "" {
		remedy += fmt.Sprintf(". If the restored data is the cause, restore Backup %q, which holds the previous state", s.Safety.Backup)
	}
	return Decide.Fail(backupsv1alpha1.ReasonControlPlaneNotReady,
		"the data was restored, but the API server of %s did not become ready. %s%s",
		JoinNames(unreadyControlPlanes(s)), remedy, aftermathNote(s))
}

// scaler scales control planes for this restore. After a complete restore it also scales up those that another restore left stopped.
func (rc *Context) scaler() kamaji.Scaler {
	return kamaji.Scaler{
		Client: rc.Client, Reader: rc.Reader, Job: rc.Job.UID, RestoredAll: rc.Checkpoint.Written != nil || Replaced(rc.Checkpoint),
		Part: rc.Checkpoint.Part(),
	}
}

// ForEachControlPlane returns an action that changes all selected control planes. The next reconcile finds those for which it failed.
func ForEachControlPlane(is Selector, change func(kamaji.Scaler, context.Context, *kamaji.ControlPlane) error) Action {
	return func(ctx context.Context, rc *Context) error {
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
func (rc *Context) recordConflict(ctx context.Context) error {
	if rc.State.Live.ScaledBy == rc.Checkpoint.ScaledBy {
		return nil
	}
	rc.Checkpoint.ScaledBy = rc.State.Live.ScaledBy
	if err := rc.SaveCheckpoint(ctx); err != nil {
		return err
	}
	rc.Warn(backupsv1alpha1.ReasonReplicasConflict,
		"%s", strings.TrimPrefix(ConflictNote(rc.State), "; "))
	return nil
}

// controlPlanesNote ends the final message with what the restore did to control planes, whether it succeeded or not.
func controlPlanesNote(s state.Observed) string {
	var half []string
	for _, p := range s.Live.ControlPlanes {
		if leavesHalfRestored(s, p) && !EndsHalfRestored(s) {
			half = append(half, p.Name)
		}
	}
	note := downtimeNote(s) + ConflictNote(s)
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
	case r.ScaleDownIntended && (EndsHalfRestored(s) || AnyControlPlane(observed.ControlPlane.Starting)(s)):
		return fmt.Sprintf("; downtime of %s: %ds when the job ended, and no API server was ready yet",
			r.Subject(), int64(s.Now.Sub(r.ScaleDownAt).Seconds()))
	}
	return ""
}

// ConflictNote names the field manager that has set the replicas of a control plane back.
func ConflictNote(s state.Observed) string {
	if s.Live.ScaledBy == "" {
		return ""
	}
	return fmt.Sprintf("; field manager %q set spec.controlPlane.deployment.replicas back during the restore", s.Live.ScaledBy)
}

// JoinNames lists the first names for a message, or returns "none".
func JoinNames(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names[:min(len(names), 20)], ", ")
}

// ObserveControlPlanes reads the control planes that the restore scales down or up.
func ObserveControlPlanes(ctx context.Context, rc *Context) error {
	cp, f := rc.Checkpoint, &rc.State.Live
	if cp == nil || state.Terminal(rc.State) {
		return nil
	}
	f.FinalSafety, f.ScaledBy, f.HalfInBackup = cp.Safety != nil && cp.Safety.Final, cp.ScaledBy, cp.HalfRestored
	names, err := rc.Method.ControlPlanes(ctx, rc)
	if err != nil {
		return err
	}
	controlPlanes, errs := make([]*kamaji.ControlPlane, len(names)), make([]error, len(names))
	members.InParallel(len(names), func(i int) { controlPlanes[i], errs[i] = rc.scaler().Get(ctx, names[i]) })
	for _, p := range controlPlanes {
		if p != nil {
			rc.ControlPlanes, f.ControlPlanes = append(rc.ControlPlanes, p), append(f.ControlPlanes, p.Observed)
			f.ScaledBy = cmp.Or(f.ScaledBy, p.Observed.ScaledBy)
		}
	}
	err = errors.Join(errs...)
	if err == nil && len(names) == 1 && len(f.ControlPlanes) == 0 && cp.ControlPlane != "" && state.Reversible(rc.State) {
		rc.State.Refusal = &observed.Problem{Reason: backupsv1alpha1.ReasonAborted,
			Message: fmt.Sprintf("TenantControlPlane %s is gone", cp.ControlPlane)}
	}
	if rc.State.Refusal == nil && state.Reversible(rc.State) {
		rc.State.Refusal = checkStoppable(f.ControlPlanes)
	}
	return err
}

// checkStoppable returns why a control plane that must be stopped for the restore cannot be, or nil.
func checkStoppable(controlPlanes []observed.ControlPlane) *observed.Problem {
	for _, p := range controlPlanes {
		if p.Blocked != "" {
			return &observed.Problem{Reason: backupsv1alpha1.ReasonSleepRefused, Message: p.Blocked + "; then create a new RestoreJob"}
		}
	}
	return nil
}

// ControlPlaneNames returns the matching control planes on this etcd, as namespace/name.
func (rc *Context) ControlPlaneNames(
	ctx context.Context, finder *kamaji.Finder, is func(*kamajiv1alpha1.TenantControlPlane) bool,
) ([]string, error) {
	_, controlPlanes, err := finder.ControlPlanes(ctx, rc.Job.Namespace, rc.Application())
	var names []string
	for i := range controlPlanes {
		if is(&controlPlanes[i]) {
			names = append(names, controlPlanes[i].Namespace+"/"+controlPlanes[i].Name)
		}
	}
	return names, err
}

// Replaced reports that the cluster was recreated from the Backup.
func Replaced(cp *checkpoint.Checkpoint) bool {
	return !cp.Live() && !cp.DryRun && cp.Outcome != nil && cp.Outcome.Succeeded
}
