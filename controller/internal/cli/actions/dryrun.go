package actions

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// dryRun runs a dry run, prints its report and deletes its job. The report is nil if it could not be read, and may come with an error.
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
	defer r.deleteDryRun(ctx, job)
	r.say("Dry run of Backup %s:\n", r.backup.Name)
	last, err := r.follower().Until(ctx, job, follow.Ended)
	switch {
	case errors.Is(err, context.Canceled):
		r.Notef("\nThe dry run was interrupted. Nothing was changed.\n")
		return nil, interrupted(err)
	case errors.Is(err, follow.ErrDeleted):
		return nil, command.Errorf(command.ExitFailed, "another client deleted the dry run. Nothing was changed")
	case errors.Is(err, follow.ErrTimeout):
		r.printFailure(ctx, last)
		fallthrough
	case err != nil:
		return nil, fmt.Errorf("the dry run did not end: %w. Nothing was changed", err)
	}
	return r.dryRunResult(ctx, last.(*backupsv1alpha1.RestoreJob))
}

func (r *restoration) dryRunResult(ctx context.Context, job *backupsv1alpha1.RestoreJob) (*report.Report, error) {
	state := kinds.StateOf(job)
	if state.Reason == backupsv1alpha1.ReasonOptionsInvalid {
		return nil, command.Errorf(command.ExitUsage, "%s", state.Message)
	}
	findings, text, err := r.readReport(ctx, job)
	switch {
	case r.offersPause(state.Reason):
		r.Notef("\n%s %s\nChecking that now.\n\n", terminal.Yellow("The control plane cannot keep running:"), state.Message)
		r.jobOptions[restoreflags.PauseControlPlane] = true
		return r.dryRun(ctx)
	case err == nil:
		r.say("\n%s", terminal.Lines(text))
	case state.Succeeded && r.jobOptions[restoreflags.DryRun] == true && r.output != "":
		return nil, err
	case state.Succeeded:
		r.Notef("%s %s\n", terminal.Yellow("warning:"), command.Explain(err))
		r.say("\nThe checks passed: %s\n", kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionReported).Message)
	}
	if state.Succeeded {
		return findings, nil
	}
	// The suggested command must repeat what the user ran, which may be more than a dry run.
	if job.Spec.Options, err = r.jobOptions.Raw(); err != nil {
		return nil, err
	}
	explanation := r.explain(ctx, job)
	if findings != nil && findings.Compatibility.Reason == state.Reason {
		explanation.Object.Message = "" // the report has just shown it
	}
	if suggestsAfterRefusal(state.Reason) {
		explanation.Remedy = withSuggestions(explanation.Remedy, r.suggestions(findings, afterUndelete), state.Reason)
	}
	r.Notef("\n")
	explanation.Print(r.Notef)
	return findings, command.Errorf(command.ExitFailed, "the dry run failed. Nothing was changed")
}

func (r *restoration) readReport(ctx context.Context, job *backupsv1alpha1.RestoreJob) (findings *report.Report, text string, err error) {
	cm, name := &corev1.ConfigMap{}, report.ConfigMapName(job.Name)
	err = r.client.Get(ctx, client.ObjectKey{Namespace: job.Namespace, Name: name}, cm)
	published := &protectionv1alpha1.EtcdRestoreReport{}
	if (apierrors.IsForbidden(err) || r.delegated()) && r.client.Get(ctx, client.ObjectKeyFromObject(job), published) == nil {
		cm.Data, err = published.Data, nil
	}
	if err != nil {
		return nil, "", fmt.Errorf("read the report: %w", err)
	}
	findings = &report.Report{}
	if err := json.Unmarshal([]byte(cm.Data[report.KeyJSON]), findings); err != nil {
		return nil, "", fmt.Errorf("decode the report in ConfigMap %s: %w", name, err)
	}
	return findings, cm.Data[report.KeyText], nil
}

// deleteDryRun deletes the job, and with it the report, also after Ctrl-C. That releases the lock if the job is still running.
func (r *restoration) deleteDryRun(ctx context.Context, job *backupsv1alpha1.RestoreJob) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	err := r.client.Delete(ctx, job, client.Preconditions{UID: &job.UID}, client.PropagationPolicy(metav1.DeletePropagationBackground))
	if client.IgnoreNotFound(err) != nil {
		r.Notef("%s the dry run's %s was not deleted: %s\n", terminal.Yellow("warning:"), kinds.RefOf(job), command.Explain(err))
	}
}
