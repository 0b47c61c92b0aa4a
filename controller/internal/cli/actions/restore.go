package actions

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/check"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// restoration is one run of the restore command.
type restoration struct {
	*session
	backup          *backupsv1alpha1.Backup
	jobOptions      restoreflags.Options
	target          changelog.Target
	application     command.Target
	yes, skipDryRun bool
}

const restoreHelp = `Restore an etcd, one of its control planes, or a part of one, from a Backup. Everything written there later is lost.

With --to or --to-revision, the change log is applied to the Backup, and the command picks that Backup unless you name one.
Write a time like ` + moment.Examples + `.
It needs a zone, which may be "local". "latest" is the end of the log.

The command runs a dry run, prints its report, and asks you to type the cluster's name. Then it creates the RestoreJob and prints each
phase with its time. Ctrl-C only detaches. The exit code is 3 if the target is unreachable, or the dry run or the restore fails.

With -o, it prints the RestoreJob, or the report of --dry-run.`

func restoreCommand(env *command.Env) *cobra.Command {
	var (
		o options
		r restoration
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
  kubectl cozy-etcd restore -n tenant-a --to latest`,
		ValidArgsFunction: command.FirstArg(env.CompleteNames(kinds.Backup.NewList())),
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := r.parse(cmd, args, env.Now())
			if err != nil {
				return err
			}
			if r.session, err = connect(env, o); err != nil {
				return err
			}
			return r.run(cmd.Context(), ref)
		},
	}
	o.addCreateFlags(cmd, kinds.RestoreJob, true)
	restoreflags.Add(cmd.Flags())
	env.AddTargetFlags(cmd, &r.application)
	cmd.Flags().BoolVarP(&r.yes, "yes", "y", false, "Do not ask for the cluster's name")
	cmd.Flags().BoolVar(&r.skipDryRun, "skip-dry-run", false, "Save the time of the dry run. The restore runs the same checks")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("control-plane", completeControlPlanes(env)))
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("method", fixed("Replace", "Live")))
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("to", fixed(moment.Latest)))
	return cmd
}

func (r *restoration) parseOptions(cmd *cobra.Command, now time.Time) (err error) {
	if r.jobOptions, err = restoreflags.FromFlags(cmd.Flags()); err != nil {
		return command.Errorf(command.ExitUsage, "%w", err)
	}
	r.target, err = resolveTarget(r.jobOptions, now)
	return err
}

// parse checks the flags and returns the Backup in the arguments. Its name is empty if the target has to select it.
func (r *restoration) parse(cmd *cobra.Command, args []string, now time.Time) (ref kinds.Ref, err error) {
	if err := r.parseOptions(cmd, now); err != nil {
		return ref, err
	}
	switch {
	case r.skipDryRun && r.jobOptions[restoreflags.DryRun] == true:
		return ref, command.Errorf(command.ExitUsage, "--dry-run and --skip-dry-run contradict each other: use only one of them")
	case len(args) == 1:
		return kinds.Parse(args, kinds.Backup)
	case len(args) == 0 && !r.target.IsZero():
		return ref, nil
	case len(args) > 1:
		return ref, command.Errorf(command.ExitUsage, "the only argument is the Backup, but there are %q. "+
			"Quote a value with spaces, and write that of a switch as in --add-only=false", args)
	}
	return ref, command.Errorf(command.ExitUsage, "name the Backup to restore, or a time with --to. '%s backups' lists the choices",
		command.Name)
}

func fixed(values ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
}

func completeControlPlanes(env *command.Env) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		backup, _ := kinds.Parse(args, kinds.Backup) // it may not be typed yet
		return env.CompleteControlPlanes(backup.Name)(cmd, args, prefix)
	}
}

func (r *restoration) run(ctx context.Context, ref kinds.Ref) error {
	if err := r.readBackup(ctx, ref); err != nil {
		return err
	}
	if err := check.RestoreDriver(ctx, r.client, r.backup, r.Now()); err != nil {
		return err
	}
	if err := r.chooseControlPlane(ctx); err != nil {
		return err
	}
	r.printTarget()
	if r.jobOptions[restoreflags.DryRun] == true {
		findings, err := r.dryRun(ctx)
		if findings != nil && r.output != "" {
			return cmp.Or(r.PrintAs(r.output, findings), err)
		}
		if err == nil {
			r.printSteps(titleInPlace, r.suggestions(findings, inPlaceOfUndelete))
		}
		return err
	}
	delete(r.jobOptions, restoreflags.DryRun)
	return r.confirmAndStart(ctx)
}

func (r *restoration) confirmAndStart(ctx context.Context) error {
	job, err := r.newJob(cmp.Or(r.name, r.newName("restore")), r.jobOptions)
	if err != nil {
		return err
	}
	if _, err := r.get(ctx, kinds.RefOf(job)); err == nil {
		return nameTaken(kinds.RefOf(job))
	}
	var findings *report.Report
	if r.skipDryRun {
		err = r.mayCreate(ctx, job)
	} else {
		findings, err = r.dryRun(ctx)
	}
	if err != nil {
		return err
	}
	if err := r.pin(ctx, findings); err != nil {
		return err
	}
	if job, err = r.newJob(job.Name, r.jobOptions); err != nil {
		return err
	}
	r.warn(findings)
	if !r.yes || !r.wait {
		r.printSteps(titleInPlace, r.suggestions(findings, inPlaceOfUndelete))
	}
	if !r.yes {
		if err := r.confirm(ctx, "the cluster's name", r.cluster()); err != nil {
			return err
		}
	}
	r.nextSteps = r.suggestions(findings, afterUndelete)
	return r.start(ctx, job, "")
}

func (r *restoration) readBackup(ctx context.Context, ref kinds.Ref) error {
	if ref.Name == "" {
		return r.chooseBase(ctx)
	}
	o, err := r.get(ctx, ref)
	if apierrors.IsNotFound(err) {
		return command.Errorf(command.ExitNotFound, "namespace %s has no %s. List its Backups with: %s",
			r.namespace, ref, r.hints.Plugin("backups"))
	}
	if err != nil {
		return err
	}
	r.backup = o.(*backupsv1alpha1.Backup)
	switch app := r.backup.Spec.ApplicationRef; {
	case !backupstrategy.IsEtcdApplication(app) && !r.delegated(): // the controller would ignore the job
		return command.Errorf(command.ExitUsage, "%s is of %s %q, which is not an etcd", ref, app.Kind, app.Name)
	case !r.application.Matches(app):
		return command.Errorf(command.ExitUsage, "%s is of %s %q, and cannot be restored into %s", ref, app.Kind, app.Name, r.application.Flag())
	}
	return nil
}

// delegated reports whether a Kubernetes application is restored. The controller then picks the control plane and the base.
func (r *restoration) delegated() bool { return backupstrategy.IsReference(r.backup) }

// cluster includes the namespace, because the etcds of all tenants usually have the same name.
func (r *restoration) cluster() string { return r.namespace + "/" + r.backup.Spec.ApplicationRef.Name }

func (r *restoration) newJob(name string, options restoreflags.Options) (*backupsv1alpha1.RestoreJob, error) {
	raw, err := options.Raw()
	return &backupsv1alpha1.RestoreJob{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       backupsv1alpha1.RestoreJobSpec{BackupRef: corev1.LocalObjectReference{Name: r.backup.Name}, Options: raw},
	}, err
}

// selection names the selected part of a control plane, as the start of a phrase such as "configmaps in namespace shop of ".
func (r *restoration) selection() string {
	var parts []string
	if resources := r.jobOptions.Names(restoreflags.OnlyResources); len(resources) > 0 {
		parts = append(parts, strings.Join(resources, ", "))
	}
	if namespaces := r.jobOptions.Names(restoreflags.OnlyNamespaces); len(namespaces) > 0 {
		parts = append(parts, text.Form(len(namespaces), "namespace ", "namespaces ")+strings.Join(namespaces, ", "))
	}
	if len(parts) == 0 {
		return ""
	}
	return strings.Join(parts, " in ") + " of "
}

// warn says what the restore destroys, on stderr like the prompt. findings may be nil.
func (r *restoration) warn(findings *report.Report) {
	if r.undeletes() {
		r.describeUndelete(findings)
		return
	}
	target, downtime := "all of "+r.cluster(), ""
	switch controlPlane, prefix := r.jobOptions[restoreflags.ControlPlane], r.jobOptions[restoreflags.Prefix]; {
	case r.delegated():
		target = "Kubernetes application " + r.cluster()
	case controlPlane != nil:
		target = fmt.Sprintf("control plane %s on %s", controlPlane, r.cluster())
	case prefix != nil:
		target = fmt.Sprintf("the keys below %s in %s", prefix, r.cluster())
	case findings != nil && findings.Scope != nil:
		target = "all control planes on " + r.cluster()
	case findings != nil:
		downtime = " The cluster is recreated, and is unavailable meanwhile."
	}
	if findings != nil && findings.Scope != nil {
		downtime = " The affected API servers are stopped meanwhile."
		if r.jobOptions[restoreflags.PauseControlPlane] == false || findings.Scope.ControlPlane == "" && findings.Scope.Prefix != "/" {
			downtime = " No client is stopped."
		}
	}
	from := "Backup " + r.backup.Name
	if !r.target.IsZero() {
		if from += " and its change log"; r.delegated() {
			from = "the change log"
		}
	}
	r.Notef("\nThis restores %s%s from %s.%s\n", r.selection(), target, from, downtime)
	if r.jobOptions[restoreflags.AddOnly] == true {
		r.Notef("Missing objects are created as of %s. No object is updated or deleted.\n", r.restoredState(findings))
	} else {
		r.Notef("%s\n", terminal.Yellow("Everything written there since "+r.restoredState(findings)+" is lost."))
	}
	switch {
	case r.jobOptions[restoreflags.SafetySnapshot] == false:
		r.Notef("%s\n", terminal.Yellow("No safety snapshot is taken, so this cannot be undone."))
	case findings != nil && findings.Live.Error != "":
		r.Notef("%s\n", terminal.Yellow("The current data could not be read. Without a safety snapshot of it, this cannot be undone."))
	}
}
