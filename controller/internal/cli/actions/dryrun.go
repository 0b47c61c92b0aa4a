package actions

import (
	"context"
	"errors"
	"fmt"
	"maps"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// dryRun runs a RestoreJob that only checks, and deletes it. It prints the report unless the output is brief. The
// returned report is nil if it could not be read. If the checks have failed, dryRun returns both it and an error.
func (r *restoration) dryRun(ctx context.Context) (*report.Report, error) {
	options := maps.Clone(r.jobOptions)
	options[restoreflags.DryRun] = true
	job, err := r.newJob(r.newName("dry-run"), options)
	if err != nil {
		return nil, err
	}
	if err := r.create(ctx, job); err != nil {
		return nil, err
	}
	defer r.deleteJob(ctx, job)

	if r.OnScreen && !r.dryRunOnly() {
		r.say("Checking what would change…\n")
	} else {
		r.say("Dry run of Backup %s:\n", r.backup.Name)
	}
	last, err := r.follower().Until(ctx, job, follow.Ended)
	if err != nil {
		return nil, r.reportUnfinishedDryRun(ctx, last, err)
	}
	return r.dryRunResult(ctx, last.(*backupsv1alpha1.RestoreJob))
}

// reportUnfinishedDryRun tells the user why the wait for a dry run has ended early, and returns the command's error.
func (r *restoration) reportUnfinishedDryRun(ctx context.Context, job client.Object, cause error) error {
	switch {
	case errors.Is(cause, context.Canceled):
		r.Notef("\nThe dry run was interrupted. Nothing was changed.\n")
		return silentIfInterrupted(cause)
	case errors.Is(cause, follow.ErrDeleted):
		return command.Errorf(command.ExitFailed, "another client deleted the dry run. Nothing was changed")
	case errors.Is(cause, follow.ErrTimeout):
		r.printFailure(ctx, job)
	}
	return fmt.Errorf("the dry run did not end: %w. Nothing was changed", cause)
}

// dryRunResult prints and returns the report of a dry run that has ended. If an undelete turns out to need a pause of
// the control plane, it may repeat the dry run with that pause.
func (r *restoration) dryRunResult(ctx context.Context, job *backupsv1alpha1.RestoreJob) (*report.Report, error) {
	state := kinds.StateOf(job)
	if state.Reason == backupsv1alpha1.ReasonOptionsInvalid {
		return nil, command.Errorf(command.ExitUsage, "%s", state.Message)
	}

	if plansRecreation(job) {
		r.recreates, r.plannedRecreation = true, job
		r.say("\n%s\n", terminal.Lines(state.Message))
		return nil, nil
	}

	findings, reportText, readErr := report.Read(ctx, r.client, job)
	if r.offersPause(state.Reason) {
		r.Notef("\n%s %s\nChecking that now.\n\n",
			terminal.Yellow("The control plane cannot keep running:"), state.Message)
		r.jobOptions[restoreflags.PauseControlPlane] = true
		return r.dryRun(ctx)
	}

	// The refusal says all that matters if only one flag is missing.
	if r.lacksPauseFlag(state.Reason) && !r.wantsFullReport() {
		r.brief = true
	}
	if readErr == nil && !r.brief {
		r.say("\n%s", terminal.Lines(reportText))
		r.shown = *findings
	}
	if !state.Succeeded {
		return r.explainFailedDryRun(ctx, job, findings)
	}
	if readErr != nil {
		return nil, r.tolerateMissingReport(job, readErr)
	}
	return findings, nil
}

// tolerateMissingReport handles a dry run that has passed, but whose report cannot be read. That is an error only if
// the user has asked for the report with --dry-run and -o. Otherwise the summary in the job's status is enough.
func (r *restoration) tolerateMissingReport(job *backupsv1alpha1.RestoreJob, readErr error) error {
	if r.dryRunOnly() && r.output != "" {
		return readErr
	}
	r.Notef("%s %s\n", terminal.Yellow("warning:"), command.Explain(readErr))
	reported := kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionReported)
	r.say("\nThe checks passed: %s\n", reported.Message)
	return nil
}

// explainFailedDryRun prints the cause of the failure and its remedy, and returns the result of dryRun. findings may be
// nil.
func (r *restoration) explainFailedDryRun(
	ctx context.Context, job *backupsv1alpha1.RestoreJob, findings *report.Report,
) (*report.Report, error) {
	// The remedy builds a command from the job's options. Use the user's options for that, because this job has dryRun
	// set even if the user asked for a real restore.
	userOptions, err := r.jobOptions.Raw()
	if err != nil {
		return nil, err
	}
	job.Spec.Options = userOptions

	if r.brief && findings != nil {
		r.printWarnings(warningsOf(findings))
	}
	reason := kinds.StateOf(job).Reason
	nothingToFix := reason == backupsv1alpha1.ReasonNotDeleted && len(r.suggestions(findings, afterUndelete)) == 0
	if nothingToFix {
		r.Notef("\nNothing was undeleted (%s): %s\n", reason, kinds.StateOf(job).Message)
		return findings, command.Exit(command.ExitFailed)
	}

	explanation := r.explain(ctx, job)
	reportWasShown := findings != nil && !r.brief
	reportShowedMessage := reportWasShown && findings.Compatibility.Reason == reason
	if reportShowedMessage {
		explanation.Object.Message = ""
		explanation.Object.Obstacles = nil
	}
	if r.lacksPauseFlag(reason) && r.undeleteArgs != nil {
		explanation.Remedy = []hint.Step{{
			Text:    "Let the undelete stop the control plane:",
			Command: r.hints.Plugin(append(r.undeleteArgs, "--pause-control-plane")...),
		}}
	}
	if suggestsAfterRefusal(reason) {
		explanation.Remedy = withSuggestions(explanation.Remedy, r.suggestions(findings, afterUndelete), reason)
	}

	r.Notef("\n")
	explanation.Print(r.Notef)
	return findings, command.Errorf(command.ExitFailed, "the dry run failed. Nothing was changed")
}

// deleteJob deletes a job and its report. It does so even after Ctrl-C, because a running dry run holds the etcd's lock.
func (r *restoration) deleteJob(ctx context.Context, job *backupsv1alpha1.RestoreJob) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()

	err := r.client.Delete(ctx, job,
		client.Preconditions{UID: &job.UID}, client.PropagationPolicy(metav1.DeletePropagationBackground))
	if client.IgnoreNotFound(err) != nil {
		r.Notef("%s %s was not deleted: %s\n", terminal.Yellow("warning:"), kinds.RefOf(job), command.Explain(err))
	}
}
