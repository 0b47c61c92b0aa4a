package replace

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// SuspendRules suspend the HelmRelease, so that Flux does not create an empty cluster. They run after all slow steps.
var SuspendRules = []steps.Rule{
	{Name: "BeginSuspend",
		When: func(s state.Observed) bool { return s.Release != nil && !s.Checkpoint.SuspendIntended },
		Then: func(s state.Observed) steps.Decision {
			return steps.Persist("BeginSuspend", beginSuspend, backupsv1alpha1.ReasonSuspending, "suspending HelmRelease %q",
				s.Release.Name)
		}},
	{Name: "Suspend",
		When: func(s state.Observed) bool { return s.Release != nil && !releaseHeld(s) },
		Then: decideSuspend},
	{Name: "WaitIdle",
		When: func(s state.Observed) bool { return s.Release != nil && s.Release.Busy },
		Then: func(s state.Observed) steps.Decision {
			return steps.Decide.Wait(flux.SuspendGracePeriod, backupsv1alpha1.ReasonSuspending,
				"HelmRelease %q is suspended, but helm-controller has not noticed yet, and may still be upgrading", s.Release.Name)
		}},
}

// ResumeRules resume the HelmRelease once the outcome is recorded, unless it would create an empty cluster.
var ResumeRules = []steps.Rule{
	{Name: "Uninstall",
		When: func(s state.Observed) bool { return awaitsUninstall(s) && s.Release.UninstallSince.IsZero() },
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("Uninstall", resumeForUninstall, backupsv1alpha1.ReasonUninstalling,
				"HelmRelease %q is being deleted: resuming it so that Flux can uninstall it",
				s.Release.Name).With(steps.Detail{Refresh: true})
		}},
	{Name: "AwaitUninstall",
		When: func(s state.Observed) bool { return awaitsUninstall(s) && s.Now.Before(s.Release.UninstallDeadline()) },
		Then: func(s state.Observed) steps.Decision {
			return steps.Decide.Wait(recheckUninstall, backupsv1alpha1.ReasonUninstalling,
				"HelmRelease %q is being deleted: waiting until Flux has uninstalled Helm release %s", s.Release.Name, s.Release.Helm)
		}},
	{Name: "UninstallLeft",
		When: func(s state.Observed) bool { return awaitsUninstall(s) && s.Checkpoint.UninstallNote == "" },
		Then: func(s state.Observed) steps.Decision {
			left := ""
			if parts := s.DescribeLeftovers(); parts != "" {
				left = fmt.Sprintf(" (among them %s)", parts)
			}
			note := fmt.Sprintf("Flux did not uninstall Helm release %s within %s: its objects%s and Helm records are left; "+
				"remove them with helm uninstall", s.Release.Helm, s.Release.UninstallTimeout, left)
			return steps.Persist("UninstallLeft", func(ctx context.Context, rc *steps.Context) error {
				rc.Checkpoint.UninstallLeftovers = note
				return rc.SaveCheckpoint(ctx)
			}, backupsv1alpha1.ReasonUninstallLeft, "%s", note)
		}},
	{Name: "Resume",
		When: func(s state.Observed) bool {
			return s.Release != nil && steps.MayResume(s) && (s.Release.Finalizer || s.Release.SuspendedByJob)
		},
		Then: decideResume},
	{Name: "LeaveSuspended",
		When: func(s state.Observed) bool { return s.Release != nil && !steps.MayResume(s) && s.Release.Finalizer },
		Then: decideLeaveSuspended},
}

const recheckUninstall = 5 * time.Second

func decideSuspend(s state.Observed) steps.Decision {
	return steps.Do("Suspend", suspendRelease, backupsv1alpha1.ReasonSuspending, "suspending HelmRelease %q",
		s.Release.Name).With(steps.Detail{Refresh: true, Retry: steps.RetryLate})
}

func decideResume(s state.Observed) steps.Decision {
	return steps.Do("Resume", resumeRelease, backupsv1alpha1.ReasonResuming, "resuming HelmRelease %q",
		s.Release.Name).With(steps.Detail{Refresh: true})
}

func decideLeaveSuspended(s state.Observed) steps.Decision {
	return steps.Do("LeaveSuspended", leaveSuspended, backupsv1alpha1.ReasonManualActionRequired,
		"HelmRelease %q stays suspended", s.Release.Name).With(steps.Detail{Refresh: true})
}

// releaseHeld reports whether the release is suspended, by this job or earlier by a user, and has our finalizer.
func releaseHeld(s state.Observed) bool {
	return s.Release.Suspended && s.Release.Finalizer && (s.Release.SuspendedByJob || s.Checkpoint.WasSuspended)
}

// awaitsUninstall reports whether Flux still has to uninstall a deleted release. Flux skips the uninstall of a suspended release, but runs
// it if the release is resumed while our finalizer keeps it. A release that an administrator suspended stays installed.
func awaitsUninstall(s state.Observed) bool {
	if !state.Decided(s) || s.Release == nil || !s.Release.Deleting || !s.Release.Finalizer || s.Release.Helm == "" || !steps.MayResume(s) {
		return false
	}
	return s.Release.SuspendedByJob || !s.Release.Suspended
}

// beginSuspend records the previous value of spec.suspend. A suspension left by an earlier restore does not count.
func beginSuspend(ctx context.Context, rc *steps.Context) error {
	if err := dryRunRecreate(ctx, rc); err != nil {
		return err
	}
	release := &checkpoint.Release{Name: rc.Release.Typed.Name, UID: rc.Release.Typed.UID}
	prior, set, _ := unstructured.NestedBool(rc.Release.Object.Object, "spec", "suspend")
	if set && !flux.SuspendedByRestore(rc.Release.Object) {
		release.Suspend = &prior
	}
	rc.Checkpoint.Release = release
	rc.Checkpoint.SetIntent(checkpoint.StepSuspend, rc.Now())
	return rc.SaveCheckpoint(ctx)
}

// suspendRelease sets the finalizer, spec.suspend and the annotation suspended-by in one patch. A release that a user had suspended gets
// no annotation, so it is never resumed.
func suspendRelease(ctx context.Context, rc *steps.Context) error {
	by := rc.Job.UID
	if rc.State.Checkpoint.WasSuspended {
		by = ""
	}
	return patchRelease(ctx, rc, flux.SuspendPatch(rc.Release.Object.GetFinalizers(), by, rc.State.Release.Suspended), "suspend")
}

// resumeRelease removes our finalizer and, if this job suspended the release, sets spec.suspend back to its recorded value.
func resumeRelease(ctx context.Context, rc *steps.Context) error {
	metadata := map[string]any{"finalizers": flux.ForeignFinalizers(rc.Release.Object)}
	patch := map[string]any{"metadata": metadata}
	if rc.State.Release.SuspendedByJob {
		metadata["annotations"] = map[string]any{backupsv1alpha1.AnnotationSuspendedBy: nil}
		patch["spec"] = map[string]any{"suspend": priorSuspension(rc)}
	}
	if rc.Checkpoint != nil && rc.Checkpoint.UninstallLeftovers != "" && rc.State.Release.Deleting {
		rc.Warn(backupsv1alpha1.ReasonUninstallLeft, "%s", status.Brief(rc.Checkpoint.UninstallLeftovers))
	}
	return patchRelease(ctx, rc, patch, "resume")
}

// priorSuspension returns the recorded spec.suspend; nil means unset.
func priorSuspension(rc *steps.Context) any {
	if rc.Checkpoint == nil || rc.Checkpoint.Release == nil || rc.Checkpoint.Release.Suspend == nil {
		return nil
	}
	return *rc.Checkpoint.Release.Suspend
}

// leaveSuspended removes our finalizer from a release that must not run. The annotation stays for the next restore, and the finalizer of
// the uninstaller is added.
func leaveSuspended(ctx context.Context, rc *steps.Context) error {
	finalizers := flux.ForeignFinalizers(rc.Release.Object)
	if r := rc.State.Release; r.Suspended && r.SuspendedByJob && !r.Deleting { // a deleted object accepts no new finalizer
		finalizers = append(finalizers, backupsv1alpha1.UninstallFinalizer)
	}
	if err := patchRelease(ctx, rc, map[string]any{"metadata": map[string]any{"finalizers": finalizers}},
		"remove the finalizer of"); err != nil {
		return err
	}
	if rc.State.Release.Suspended {
		rc.Warn(backupsv1alpha1.ReasonManualActionRequired,
			"HelmRelease %q stays suspended, because it would create an empty cluster", rc.State.Release.Name)
	}
	return nil
}

// resumeForUninstall lets Flux uninstall a deleted release, and records the time. Our finalizer stays until Flux is done.
func resumeForUninstall(ctx context.Context, rc *steps.Context) error {
	annotations := map[string]any{
		backupsv1alpha1.AnnotationSuspendedBy: nil, backupsv1alpha1.AnnotationUninstallSince: rc.Now().UTC().Format(time.RFC3339),
	}
	patch := map[string]any{"metadata": map[string]any{"annotations": annotations}}
	if rc.State.Release.SuspendedByJob {
		patch["spec"] = map[string]any{"suspend": priorSuspension(rc)}
	}
	return patchRelease(ctx, rc, patch, "resume")
}

// OrphanedNote corrects the final message of a restore that deleted the cluster and then lost its checkpoint.
func OrphanedNote(s state.Observed) string {
	if !s.ReleaseOrphaned() || s.Bootstrapped() {
		return ""
	}
	return ". The restore had deleted the cluster before its checkpoint was deleted" + steps.SuspendedNote(s) + ": create a new RestoreJob"
}

// OrphanedReleaseRules release the HelmRelease of a job that has ended without its checkpoint.
var OrphanedReleaseRules = []steps.Rule{
	{Name: "ResumeOrphaned",
		When: func(s state.Observed) bool { return s.ReleaseOrphaned() && s.Bootstrapped() },
		Then: decideResume},
	{Name: "LeaveOrphaned", When: state.Observed.ReleaseOrphaned, Then: decideLeaveSuspended},
}

// patchRelease patches the HelmRelease, unless it has changed since it was read.
func patchRelease(ctx context.Context, rc *steps.Context, patch map[string]any, verb string) error {
	return flux.PatchRelease(ctx, rc.Client, rc.Release.Object, patch, verb)
}
