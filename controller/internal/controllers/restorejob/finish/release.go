package finish

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

func resume(s state.Observed) step.Decision {
	return step.Do(ActionResume, backupsv1alpha1.ReasonResuming, "HelmRelease %q goes back to work", s.Release.Name)
}

// resume is the one place that undoes a suspension. It lifts exactly what carries this job's mark, back to the value that was recorded.
func (w finishing) resume(ctx context.Context) error {
	metadata := map[string]any{"finalizers": w.otherFinalizers()}
	patch := map[string]any{"metadata": metadata}
	if w.Seen.Release.Marked {
		metadata["annotations"] = map[string]any{backupsv1alpha1.AnnotationSuspendedBy: nil}
		patch["spec"] = map[string]any{"suspend": w.priorSuspension()}
	}
	if w.Checkpoint != nil && w.Checkpoint.Left != "" && w.Seen.Release.Deleting {
		w.Events.Eventf(w.Job, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonUninstallLeft, "Restore", "%s", status.Brief(w.Checkpoint.Left))
	}
	return w.PatchRelease(ctx, patch, "resume")
}

// priorSuspension is spec.suspend as it was recorded; nil means absent.
func (w finishing) priorSuspension() any {
	if w.Checkpoint == nil || w.Checkpoint.Release == nil || w.Checkpoint.Release.Suspend == nil {
		return nil
	}
	return *w.Checkpoint.Release.Suspend
}

func leaveSuspended(s state.Observed) step.Decision {
	return step.Do(ActionLeaveSuspended, backupsv1alpha1.ReasonManualActionRequired, "HelmRelease %q stays suspended", s.Release.Name)
}

// leaveSuspended lets go of a release that must not run. The mark stays, so that a later restore knows whose suspension it is, and so does a finalizer for
// Departures: Flux does not uninstall what is suspended.
func (w finishing) leaveSuspended(ctx context.Context) error {
	finalizers := w.otherFinalizers()
	if w.Seen.Release.Suspended && w.Seen.Release.Marked && !w.Seen.Release.Deleting { // what is being deleted takes no new one
		finalizers = append(finalizers, backupsv1alpha1.UninstallFinalizer)
	}
	if err := w.PatchRelease(ctx, map[string]any{"metadata": map[string]any{"finalizers": finalizers}}, "let go of"); err != nil {
		return err
	}
	if w.Seen.Release.Suspended {
		w.Events.Eventf(w.Job, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonManualActionRequired, "Restore",
			"HelmRelease %q stays suspended, as it would bring up an empty cluster", w.Seen.Release.Name)
	}
	return nil
}

func (w finishing) otherFinalizers() []string { return flux.OthersFinalizers(w.Release.Object) }

// RecheckUninstall is the time between two looks whether Flux has uninstalled a release.
const RecheckUninstall = 5 * time.Second

func uninstall(s state.Observed) step.Decision {
	return step.Do(ActionUninstall, backupsv1alpha1.ReasonUninstalling, "HelmRelease %q is being deleted: Flux may uninstall it", s.Release.Name)
}

func awaitUninstall(s state.Observed) step.Decision {
	return step.Wait(RecheckUninstall, backupsv1alpha1.ReasonUninstalling, "HelmRelease %q is being deleted: waiting until Flux has uninstalled Helm release %s", s.Release.Name, s.Release.Helm)
}

func uninstallLeft(s state.Observed) step.Decision {
	left := ""
	if parts := s.Remaining(); parts != "" {
		left = fmt.Sprintf(" (among them %s)", parts)
	}
	d := step.Intend(ActionUninstallLeft, backupsv1alpha1.ReasonUninstallLeft, "Flux did not uninstall Helm release %s within %s: its objects%s and records are left, remove them with helm uninstall",
		s.Release.Helm, s.Release.UninstallTime, left)
	d.Action = step.Action{Name: ActionUninstallLeft.Name, Do: step.Noted(func(w *world.World) { w.Checkpoint.Left = d.Message })}
	return d
}

// uninstall lets Flux go on with a release that is being deleted, and notes since when. Our finalizer stays until it is done.
func (w finishing) uninstall(ctx context.Context) error {
	annotations := map[string]any{
		backupsv1alpha1.AnnotationSuspendedBy: nil, backupsv1alpha1.AnnotationUninstallSince: w.Now().UTC().Format(time.RFC3339),
	}
	patch := map[string]any{"metadata": map[string]any{"annotations": annotations}}
	if w.Seen.Release.Marked {
		patch["spec"] = map[string]any{"suspend": w.priorSuspension()}
	}
	return w.PatchRelease(ctx, patch, "resume")
}
