package actions

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// replacesDryRun reports whether a job can stand in for its own dry run. That needs a live restore without a prompt,
// a target that no dry run has to pin, and a command that is there to print the report or the refusal.
func (r *restoration) replacesDryRun(job *backupsv1alpha1.RestoreJob) bool {
	unattended := r.yes && r.wait && !r.skipDryRun
	// A job that has recreated an application may fail without a report, although it has changed something.
	recreatesApplication := isOfDeletedApplication(r.backup) && r.delegated()
	if !unattended || r.targetCanMove() || recreatesApplication {
		return false
	}
	// The default method of the BackupClass may be unreadable, so only the job's options count.
	options, problem := joboptions.Parse(job.Spec.Options, "")
	if problem != nil {
		return false
	}
	return options.Live() || r.delegated()
}

// startWithoutDryRun creates a job and follows it. It prints the job's report as soon as there is one.
func (r *restoration) startWithoutDryRun(ctx context.Context, job *backupsv1alpha1.RestoreJob) error {
	if err := r.create(ctx, job); err != nil {
		return err
	}
	r.say("Created %s.\n", kinds.RefOf(job))

	printed := false
	printReport := func(o client.Object) {
		printed = printed || r.printOwnReport(ctx, o.(*backupsv1alpha1.RestoreJob))
	}
	follower := r.follower()
	follower.OnChange = printReport
	last, err := follower.Until(ctx, job, follow.Ended)
	if err != nil {
		return r.detach(last, err)
	}
	printReport(last)

	job = last.(*backupsv1alpha1.RestoreJob)
	if !r.changedNothing(ctx, job) {
		return r.printResult(ctx, job)
	}
	// A failed job would keep its Backup from expiring.
	defer r.deleteJob(ctx, job)
	if state := kinds.StateOf(job); state.Reason == backupsv1alpha1.ReasonOptionsInvalid {
		return command.Errorf(command.ExitUsage, "%s", state.Message)
	}
	r.printFailure(ctx, job)
	return command.Errorf(command.ExitFailed, "the restore was refused. Nothing was changed")
}

// printOwnReport returns false if the job has no readable report yet.
func (r *restoration) printOwnReport(ctx context.Context, job *backupsv1alpha1.RestoreJob) bool {
	reported := kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionReported)
	if reported.Status != metav1.ConditionTrue && !kinds.StateOf(job).Ended {
		return false
	}
	findings, reportText, err := report.Read(ctx, r.client, job)
	if err != nil {
		return false
	}

	if r.brief {
		r.printSummary(findings)
		return true
	}
	r.say("\n%s", terminal.Lines(reportText))
	r.shown = *findings
	r.printConsequences(findings)
	return true
}

// changedNothing reports whether a job has failed before any stop or write. Either the controller says so, or the job
// has no report, which precedes both.
func (r *restoration) changedNothing(ctx context.Context, job *backupsv1alpha1.RestoreJob) bool {
	if kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionUnchanged).Status == metav1.ConditionTrue {
		return true
	}
	reported := kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionReported)
	if kinds.StateOf(job).Succeeded || reported.Type != "" {
		return false
	}
	_, _, err := report.Read(ctx, r.client, job)
	return apierrors.IsNotFound(err) || apierrors.IsForbidden(err)
}
