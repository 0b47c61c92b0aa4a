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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// recheckUninstall is the requeue interval while Flux uninstalls a deleted release.
const recheckUninstall = 5 * time.Second

// SuspendRules suspend the HelmRelease, so that Flux does not create an empty cluster. They run after all slow steps.
var SuspendRules = []steps.Rule{
	{
		Name: "BeginSuspend",
		When: func(s state.Observed) bool {
			return s.Release != nil && !s.Checkpoint.HasIntent(checkpoint.StepSuspend)
		},
		Then: func(s state.Observed) steps.Decision {
			return steps.Persist("BeginSuspend", beginSuspend, backupsv1alpha1.ReasonSuspending,
				"suspending HelmRelease %q", s.Release.Name)
		},
	},
	{
		Name: "Suspend",
		When: func(s state.Observed) bool { return s.Release != nil && !releaseHeld(s) },
		Then: decideSuspend,
	},
	{
		Name: "WaitIdle",
		When: func(s state.Observed) bool { return s.Release != nil && s.Release.Busy },
		Then: func(s state.Observed) steps.Decision {
			return steps.Decide.Wait(flux.SuspendGracePeriod, backupsv1alpha1.ReasonSuspending,
				"HelmRelease %q is suspended: waiting for any running Helm action, "+
					"which ends at its timeout or when helm-controller restarts",
				s.Release.Name)
		},
	},
}

// ResumeRules resume the HelmRelease once the outcome is recorded, unless Flux would then create an empty cluster.
var ResumeRules = []steps.Rule{
	{
		Name: "Uninstall",
		When: func(s state.Observed) bool { return awaitsUninstall(s) && s.Release.UninstallSince.IsZero() },
		Then: func(s state.Observed) steps.Decision {
			decision := steps.Do("Uninstall", resumeForUninstall, backupsv1alpha1.ReasonUninstalling,
				"HelmRelease %q is being deleted: resuming it so that Flux can uninstall it", s.Release.Name)
			return decision.With(steps.Detail{Refresh: true})
		},
	},
	{
		Name: "AwaitUninstall",
		When: func(s state.Observed) bool { return awaitsUninstall(s) && s.Now.Before(s.Release.UninstallDeadline()) },
		Then: func(s state.Observed) steps.Decision {
			return steps.Decide.Wait(recheckUninstall, backupsv1alpha1.ReasonUninstalling,
				"HelmRelease %q is being deleted: waiting until Flux has uninstalled Helm release %s",
				s.Release.Name, s.Release.Helm)
		},
	},
	{
		Name: "UninstallLeft",
		When: func(s state.Observed) bool { return awaitsUninstall(s) && s.Checkpoint.UninstallLeftovers == "" },
		Then: decideUninstallTimedOut,
	},
	{Name: "Resume", When: needsResume, Then: decideResume},
	{Name: "LeaveSuspended", When: mustLeaveSuspended, Then: decideLeaveSuspended},
}

// OrphanedReleaseRules remove our finalizer from the HelmRelease of a job that has ended without its checkpoint. They
// resume the release only if a cluster exists that has formed a quorum, because Flux would otherwise create an empty
// cluster.
var OrphanedReleaseRules = []steps.Rule{
	{
		Name: "ResumeOrphaned",
		When: func(s state.Observed) bool { return s.ReleaseOrphaned() && s.Bootstrapped() },
		Then: decideResume,
	},
	{Name: "LeaveOrphaned", When: state.Observed.ReleaseOrphaned, Then: decideLeaveSuspended},
}

// releaseHeld reports whether the release has our finalizer and is suspended, by this job or earlier by a user.
func releaseHeld(s state.Observed) bool {
	if !s.Release.Suspended || !s.Release.Finalizer {
		return false
	}
	return s.Release.SuspendedByJob || s.Checkpoint.Release.WasSuspended()
}

// awaitsUninstall reports whether Flux still has to uninstall a deleted release. Flux does not uninstall a suspended
// release. So the restore resumes the release, and keeps the object with its finalizer until Flux is done.
func awaitsUninstall(s state.Observed) bool {
	release := s.Release
	if !state.Decided(s) || release == nil {
		return false
	}
	keptByOurFinalizer := release.Deleting && release.Finalizer
	stillInstalled := release.Helm != ""
	if !keptByOurFinalizer || !stillInstalled {
		return false
	}

	// A release that an administrator has suspended stays installed.
	suspendedByOthers := release.Suspended && !release.SuspendedByJob
	return steps.MayResume(s) && !suspendedByOthers
}

// needsResume reports whether the release may run again, and still has our finalizer or this job's suspension.
func needsResume(s state.Observed) bool {
	if s.Release == nil || !steps.MayResume(s) {
		return false
	}
	return s.Release.Finalizer || s.Release.SuspendedByJob
}

// mustLeaveSuspended reports whether the release must not run again, and still has our finalizer.
func mustLeaveSuspended(s state.Observed) bool {
	if s.Release == nil || steps.MayResume(s) {
		return false
	}
	return s.Release.Finalizer
}

func decideSuspend(s state.Observed) steps.Decision {
	decision := steps.Do("Suspend", suspendRelease, backupsv1alpha1.ReasonSuspending,
		"suspending HelmRelease %q", s.Release.Name)
	return decision.With(steps.Detail{Refresh: true, Retry: steps.RetryLate})
}

func decideResume(s state.Observed) steps.Decision {
	decision := steps.Do("Resume", resumeRelease, backupsv1alpha1.ReasonResuming,
		"resuming HelmRelease %q", s.Release.Name)
	return decision.With(steps.Detail{Refresh: true})
}

func decideLeaveSuspended(s state.Observed) steps.Decision {
	decision := steps.Do("LeaveSuspended", leaveSuspended, backupsv1alpha1.ReasonManualActionRequired,
		"HelmRelease %q stays suspended", s.Release.Name)
	return decision.With(steps.Detail{Refresh: true})
}

// decideUninstallTimedOut stops waiting for Flux, and saves what is left for the job's final message.
func decideUninstallTimedOut(s state.Observed) steps.Decision {
	examples := ""
	if leftovers := s.DescribeLeftovers(); leftovers != "" {
		examples = fmt.Sprintf(" (among them %s)", leftovers)
	}
	note := fmt.Sprintf("Flux did not uninstall Helm release %s within %s: its objects%s and Helm records are left; "+
		"remove them with helm uninstall", s.Release.Helm, s.Release.UninstallTimeout, examples)

	saveNote := func(ctx context.Context, rc *steps.Context) error {
		rc.Checkpoint.UninstallLeftovers = note
		return rc.SaveCheckpoint(ctx)
	}
	return steps.Persist("UninstallLeft", saveNote, backupsv1alpha1.ReasonUninstallLeft, "%s", note)
}

// beginSuspend saves the intent to suspend the release, together with the previous value of spec.suspend. It first
// checks in a dry run that the cluster could be recreated.
func beginSuspend(ctx context.Context, rc *steps.Context) error {
	if err := rc.ClusterPreflight().CheckReleaseStamps(ctx, rc.Release.Object); err != nil {
		return err
	}
	if err := dryRunRecreate(ctx, rc); err != nil {
		return err
	}

	release := &checkpoint.Release{Name: rc.Release.Typed.Name, UID: rc.Release.Typed.UID}
	suspend, set, _ := unstructured.NestedBool(rc.Release.Object.Object, "spec", "suspend")
	// If an earlier restore has left the release suspended, the value is not saved. Otherwise this restore would keep
	// the release suspended at its end.
	if set && !flux.SuspendedByRestore(rc.Release.Object) {
		release.Suspend = &suspend
	}

	rc.Checkpoint.Release = release
	rc.Checkpoint.SetIntent(checkpoint.StepSuspend, rc.Now())
	return rc.SaveCheckpoint(ctx)
}

// suspendRelease sets our finalizer, spec.suspend and the annotation suspended-by in one patch.
func suspendRelease(ctx context.Context, rc *steps.Context) error {
	suspendedBy := rc.Job.UID
	if rc.State.Checkpoint.Release.WasSuspended() {
		// A release that a user had suspended gets no annotation, so that no restore ever resumes it.
		suspendedBy = ""
	}
	patch := flux.SuspendPatch(rc.Release.Object.GetFinalizers(), suspendedBy, rc.State.Release.Suspended)
	return patchRelease(ctx, rc, patch, "suspend")
}

// resumeRelease removes our finalizer. If this job has suspended the release, it also sets spec.suspend back to its
// previous value. If Flux did not uninstall a deleted release in time, it emits a warning about the objects that are
// left.
func resumeRelease(ctx context.Context, rc *steps.Context) error {
	metadata := map[string]any{"finalizers": flux.ForeignFinalizers(rc.Release.Object)}
	patch := map[string]any{"metadata": metadata}
	if rc.State.Release.SuspendedByJob {
		metadata["annotations"] = map[string]any{backupsv1alpha1.AnnotationSuspendedBy: nil}
		patch["spec"] = map[string]any{"suspend": previousSuspend(rc.Checkpoint)}
	}

	uninstallTimedOut := rc.Checkpoint != nil && rc.Checkpoint.UninstallLeftovers != ""
	if uninstallTimedOut && rc.State.Release.Deleting {
		rc.Warn(backupsv1alpha1.ReasonUninstallLeft, "%s", status.Brief(rc.Checkpoint.UninstallLeftovers))
	}
	return patchRelease(ctx, rc, patch, "resume")
}

// previousSuspend returns the value that spec.suspend had before the restore. It returns nil, which removes the field
// in a merge patch, if the field was not set or the checkpoint is gone.
func previousSuspend(cp *checkpoint.Checkpoint) any {
	if cp == nil || cp.Release == nil {
		return nil
	}
	if cp.Release.Suspend == nil {
		return nil
	}
	return *cp.Release.Suspend
}

// leaveSuspended removes our finalizer from a release that must not run. The annotation suspended-by stays for the next
// restore.
func leaveSuspended(ctx context.Context, rc *steps.Context) error {
	release := rc.State.Release
	finalizers := flux.ForeignFinalizers(rc.Release.Object)
	// If a user later deletes the suspended release, Flux skips the uninstall. The finalizer added here lets package
	// uninstaller handle that case. An object that is already being deleted accepts no new finalizer.
	suspendedByJob := release.Suspended && release.SuspendedByJob
	if suspendedByJob && !release.Deleting {
		finalizers = append(finalizers, backupsv1alpha1.UninstallFinalizer)
	}

	patch := map[string]any{"metadata": map[string]any{"finalizers": finalizers}}
	if err := patchRelease(ctx, rc, patch, "remove the finalizer of"); err != nil {
		return err
	}
	if release.Suspended {
		rc.Warn(backupsv1alpha1.ReasonManualActionRequired,
			"HelmRelease %q stays suspended, because it would create an empty cluster", release.Name)
	}
	return nil
}

// resumeForUninstall lets Flux uninstall a deleted release, and records the time in an annotation. Our finalizer stays
// until Flux is done.
func resumeForUninstall(ctx context.Context, rc *steps.Context) error {
	annotations := map[string]any{
		backupsv1alpha1.AnnotationSuspendedBy:    nil,
		backupsv1alpha1.AnnotationUninstallSince: text.Time(rc.Now()),
	}
	patch := map[string]any{"metadata": map[string]any{"annotations": annotations}}
	if rc.State.Release.SuspendedByJob {
		patch["spec"] = map[string]any{"suspend": previousSuspend(rc.Checkpoint)}
	}
	return patchRelease(ctx, rc, patch, "resume")
}

// patchRelease patches the HelmRelease. It fails if the release has changed since it was read. The verb describes the
// patch in an error.
func patchRelease(ctx context.Context, rc *steps.Context, patch map[string]any, verb string) error {
	return flux.PatchRelease(ctx, rc.Client, rc.Release.Object, patch, verb)
}

// OrphanedNote returns a correction for the final message of a restore that deleted the cluster and then lost its
// checkpoint. It returns "" for any other restore.
func OrphanedNote(s state.Observed) string {
	if !s.ReleaseOrphaned() || s.Bootstrapped() {
		return ""
	}
	return ". The restore had deleted the cluster before its checkpoint was deleted" +
		steps.SuspendedNote(s) + ": create a new RestoreJob"
}
