package actions

import (
	"cmp"
	"context"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/check"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// restoration is one run of the command restore or undelete.
//
// Several methods take findings, which is the report of the dry run. It is nil if the dry run was skipped, or if its
// report could not be read.
type restoration struct {
	*session
	// backup is the Backup that the RestoreJob names.
	backup *backupsv1alpha1.Backup
	// jobOptions become spec.options of the RestoreJob.
	jobOptions restoreflags.Options
	// target is the point in the change log to restore. It is zero if the Backup itself is restored.
	target changelog.Target
	// application is what --etcd or --kubernetes selects.
	application command.Target
	// yes skips the prompt.
	yes        bool
	skipDryRun bool
	// details asks for the full report on a terminal.
	details bool
	// undeleteArgs repeat the command undelete. They are nil for the command restore.
	undeleteArgs []string
	// recreates means that the Backup is of a deleted Kubernetes application, and no other has taken its place.
	recreates bool
	// plannedRecreation is the dry run of such a restore, which has no report. It is nil until that has passed.
	plannedRecreation *backupsv1alpha1.RestoreJob
}

const restoreHelp = `Restore an etcd, one of its control planes, or a part of one, from a Backup. Everything written there later is lost.

If the namespace's only etcd belongs to a Kubernetes application, the command restores that application. To restore the etcd,
set --etcd, name one of its Backups, or set an option that only an etcd accepts, such as --method or --control-plane. Among
several etcds, --control-plane selects the one that has it.

With --to or --to-revision, the change log is applied to the Backup, and the command picks that Backup unless you name one.
Write a time like ` + moment.Examples + `.
It needs a zone, which may be "local". "latest" is the end of the log.

A Backup of a deleted Kubernetes application with its own etcd recreates that application. For it, "latest" is the moment at which
its deletion began. If a later application of that name has not received those data, --to latest needs a Backup of one of them.

The command checks the restore, prints what it changes, and asks you to type the cluster's name. Then it creates the
RestoreJob and follows it. Ctrl-C only detaches. The exit code is 3 if the target is unreachable, or the checks or the
restore fail.

With --yes, a live restore starts without a dry run, and prints its own report. If its checks refuse it, the command deletes
the RestoreJob. An undelete, --to latest, --wait=false and the Backup of a deleted application keep the dry run.

` + detailsHelp + `

With -o, it prints the RestoreJob, or the report of --dry-run.`

func restoreCommand(env *command.Env) *cobra.Command {
	var (
		opts options
		r    restoration
	)
	cmd := &cobra.Command{
		Use:   "restore (BACKUP | [BACKUP] --to TIME)",
		Short: "Restore an etcd, a control plane or a namespace, from a Backup or to a point in time",
		Long:  restoreHelp,
		Example: `  kubectl cozy-etcd restore before-upgrade -n tenant-a --dry-run
  kubectl cozy-etcd restore before-upgrade -n tenant-a
  kubectl cozy-etcd restore before-upgrade -n tenant-a --control-plane tenant-a/kubernetes-prod
  kubectl cozy-etcd restore before-upgrade -n tenant-a --yes --keep-old-volumes 72h
  kubectl cozy-etcd restore -n tenant-a --control-plane prod --only-namespace shop --to 2026-12-24T14:02:00Z
  kubectl cozy-etcd restore -n tenant-a --to latest
  kubectl cozy-etcd restore -n tenant-a --kubernetes prod --to latest`,
		ValidArgsFunction: command.FirstArg(env.CompleteNames(kinds.Backup.NewList())),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := r.parseOptions(cmd, env.Now()); err != nil {
				return err
			}
			if r.skipDryRun && r.dryRunOnly() {
				return command.Errorf(command.ExitUsage,
					"--dry-run and --skip-dry-run contradict each other: use only one of them")
			}
			backup, err := r.parseBackupArg(args)
			if err != nil {
				return err
			}

			r.session, err = connect(env, opts)
			if err != nil {
				return err
			}
			return r.run(cmd.Context(), backup)
		},
	}

	opts.addCreateFlags(cmd, kinds.RestoreJob, waitForEnd)
	restoreflags.Add(cmd.Flags())
	env.AddTargetFlags(cmd, &r.application)
	cmd.Flags().BoolVarP(&r.yes, "yes", "y", false, "Do not ask for the cluster's name")
	cmd.Flags().BoolVar(&r.details, "details", false, detailsUsage)
	cmd.Flags().BoolVar(&r.skipDryRun, "skip-dry-run", false,
		"Save the time of the dry run. The restore runs the same checks")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("control-plane", completeControlPlanes(env)))
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("method", completeFixed("Replace", "Live")))
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("to", completeFixed(moment.Latest)))
	return cmd
}

// parseOptions sets the job's options and the target from the flags.
func (r *restoration) parseOptions(cmd *cobra.Command, now time.Time) (err error) {
	r.jobOptions, err = restoreflags.FromFlags(cmd.Flags())
	if err != nil {
		return command.Errorf(command.ExitUsage, "%w", err)
	}
	r.target, err = resolveTarget(r.jobOptions, now)
	return err
}

// parseBackupArg returns the Backup that the arguments name. If the user gave only a target, the reference is empty,
// and run chooses the Backup.
func (r *restoration) parseBackupArg(args []string) (kinds.Ref, error) {
	switch {
	case len(args) > 1:
		return kinds.Ref{}, command.Errorf(command.ExitUsage,
			"the only argument is the Backup, but there are %q. "+
				"Quote a value with spaces, and write that of a switch as in --add-only=false", args)
	case len(args) == 1 && isSnapshotPath(args[0]) && strings.HasSuffix(args[0], backupstrategy.ControlPlaneSuffix):
		return kinds.Ref{}, command.Errorf(command.ExitUsage,
			"%q names a snapshot of one control plane, but a restore needs a Backup. If that is gone, "+
				"'%s import' creates it again from the bucket", args[0], command.Name)
	case len(args) == 1 && isSnapshotPath(args[0]):
		return kinds.Ref{}, command.Errorf(command.ExitUsage,
			"%q names a file, but a restore needs a Backup. Put the snapshot into the etcd's folder in the bucket, "+
				"and create its Backup with '%s import', or as in %s", args[0], command.Name, manual.ExampleBackupOfObject)
	case len(args) == 1:
		return kinds.Parse(args, kinds.Backup)
	case r.target.IsZero():
		return kinds.Ref{}, command.Errorf(command.ExitUsage,
			"name the Backup to restore, or a time with --to. '%s backups' lists the choices", command.Name)
	}
	return kinds.Ref{}, nil
}

// isSnapshotPath reports whether an argument is a path or a URL, and neither NAME nor backup/NAME.
func isSnapshotPath(arg string) bool {
	first, rest, hasSlash := strings.Cut(arg, "/")
	if !hasSlash {
		return false
	}
	startsLikePath := first == "" || first == "." || first == ".."
	hasSuffix := path.Ext(rest) == backupstrategy.SnapshotSuffix || path.Ext(rest) == backupstrategy.ControlPlaneSuffix
	isFileInFolder := hasSuffix && kinds.Lookup(first, []*kinds.Kind{kinds.Backup}) == nil
	return startsLikePath || isFileInFolder
}

// completeFixed completes a flag with a fixed list of values.
func completeFixed(values ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
}

// completeControlPlanes completes the control planes of the Backup in the arguments.
func completeControlPlanes(env *command.Env) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		// The error is ignored because the user may not have typed the Backup yet.
		backup, _ := kinds.Parse(args, kinds.Backup)
		return env.CompleteControlPlanes(backup.Name)(cmd, args, prefix)
	}
}

// run restores from a Backup. If the Backup's name is empty, run chooses the Backup.
func (r *restoration) run(ctx context.Context, backup kinds.Ref) (err error) {
	defer func() { err = r.explainMove(ctx, backup.Name, err) }()
	r.brief = r.OnScreen && !r.wantsFullReport()
	if err := r.selectBackup(ctx, backup); err != nil {
		return err
	}
	// Stop if Cozystack's built-in driver might run the job, because that driver would carry out a dry run for real.
	if err := check.RestoreDriver(ctx, r.client, r.backup, r.Now()); err != nil {
		return err
	}
	if err := r.checkApplication(ctx); err != nil {
		return err
	}
	r.implyControlPlaneOfFile()
	if err := r.chooseControlPlane(ctx); err != nil {
		return err
	}

	if !r.brief {
		r.printTarget()
	}
	if r.dryRunOnly() {
		return r.printDryRun(ctx)
	}
	delete(r.jobOptions, restoreflags.DryRun)
	return r.confirmAndStart(ctx)
}

// printDryRun is the whole command if --dry-run is set. With -o, it prints the report even if the checks have failed.
func (r *restoration) printDryRun(ctx context.Context) error {
	findings, dryRunErr := r.dryRun(ctx)
	if findings != nil && r.output != "" {
		if err := r.PrintAs(r.output, findings); err != nil {
			return err
		}
		return dryRunErr
	}
	if dryRunErr != nil {
		return dryRunErr
	}
	if r.plannedRecreation != nil {
		return r.printObject(r.plannedRecreation)
	}
	r.printSuggestionsBeforeUndelete(findings)
	return nil
}

// confirmAndStart checks the restore, tells the user its consequences, asks for a confirmation and starts the job.
func (r *restoration) confirmAndStart(ctx context.Context) error {
	job, err := r.newJob(cmp.Or(r.name, r.newName("restore")), r.jobOptions)
	if err != nil {
		return err
	}
	if _, err := r.get(ctx, kinds.RefOf(job)); err == nil {
		return nameTakenError(kinds.RefOf(job))
	}
	if r.replacesDryRun(job) {
		return r.startWithoutDryRun(ctx, job)
	}

	var findings *report.Report
	if r.skipDryRun {
		err = r.checkCreateAllowed(ctx, job)
	} else {
		findings, err = r.dryRun(ctx)
	}
	if err != nil {
		return err
	}

	if err := r.pinTarget(ctx, findings); err != nil {
		return err
	}
	// The job is built again, because the dry run and pinTarget may have changed the options and the Backup.
	job, err = r.newJob(job.Name, r.jobOptions)
	if err != nil {
		return err
	}

	switch {
	case r.recreates:
		r.printRecreation()
	case r.brief:
		r.printSummary(findings)
	default:
		r.printConsequences(findings)
	}
	// The suggestions come now if the user can still decline, or if the command will not be there when the job ends.
	if !r.yes || !r.wait {
		r.printSuggestionsBeforeUndelete(findings)
	}
	if !r.yes {
		r.offerRestoreWithoutPause(findings)
		r.offerLiveRestore(findings)
		if err := r.confirm(ctx, "the cluster's name", r.clusterName()); err != nil {
			return err
		}
	}

	r.nextSteps = r.suggestions(findings, afterUndelete)
	return r.start(ctx, job, "")
}

// selectBackup sets r.backup to the named Backup, and checks that it belongs to the selected application. If the name
// is empty, it chooses a Backup.
func (r *restoration) selectBackup(ctx context.Context, ref kinds.Ref) error {
	if ref.Name == "" {
		return r.chooseBackup(ctx)
	}

	object, err := r.get(ctx, ref)
	if apierrors.IsNotFound(err) {
		return command.Errorf(command.ExitNotFound, "namespace %s has no %s. List its Backups with: %s",
			r.namespace, ref, r.hints.Plugin("backups"))
	}
	if err != nil {
		return err
	}
	r.backup = object.(*backupsv1alpha1.Backup)

	if err := command.RefuseCozystackBackup(r.backup, r.hints); err != nil {
		return err
	}
	app := r.backup.Spec.ApplicationRef
	// The controller would ignore a job for any other kind of application.
	supported := backupstrategy.IsEtcdApplication(app) || r.delegated()
	if !supported {
		return command.Errorf(command.ExitUsage, "%s is of %s %q, which is not an etcd", ref, app.Kind, app.Name)
	}
	if !r.application.Matches(app) {
		return command.Errorf(command.ExitUsage, "%s is of %s %q, and cannot be restored into %s",
			ref, app.Kind, app.Name, r.application.Flag())
	}
	return nil
}

// dryRunOnly reports whether the user has set --dry-run.
func (r *restoration) dryRunOnly() bool { return r.jobOptions[restoreflags.DryRun] == true }

// delegated reports whether a Kubernetes application is restored. The controller passes such a restore on to a job of
// the application's etcd, and picks the control plane and the base of the change log itself.
func (r *restoration) delegated() bool { return backupstrategy.KindOf(r.backup).IsReference() }

// clusterName returns the restored application as NAMESPACE/NAME. It includes the namespace because the etcds of all
// tenants usually have the same name.
func (r *restoration) clusterName() string {
	return r.namespace + "/" + r.backup.Spec.ApplicationRef.Name
}

func (r *restoration) newJob(name string, options restoreflags.Options) (*backupsv1alpha1.RestoreJob, error) {
	raw, err := options.Raw()
	if err != nil {
		return nil, err
	}
	return &backupsv1alpha1.RestoreJob{
		Name: name,
		Spec: backupsv1alpha1.RestoreJobSpec{
			BackupRef: corev1.LocalObjectReference{Name: r.backup.Name},
			Options:   raw,
		},
	}, nil
}
