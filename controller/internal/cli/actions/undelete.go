package actions

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/bases"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
)

const undeleteHelp = `Bring back a deleted namespace with its contents, or one deleted object, while the control plane keeps running.

The controller finds the moment before the deletion began in the change log, or else takes the newest Backup that has the object.
Objects return with their UIDs. Nothing that exists is changed, and data on deleted disks does not return.
If the same deletion took more, the command prints another one that brings back all of it.

The command prints what comes back, and asks once. If the API servers have to be stopped, it says why before it asks.
With --yes, it stops them only if --pause-control-plane is set. The exit code is 3 if the checks or the restore fail.

` + detailsHelp

func undeleteCommand(env *command.Env) *cobra.Command {
	var (
		opts            options
		r               restoration
		backupName      string
		objectNamespace string
	)
	cmd := &cobra.Command{
		Use:   "undelete TYPE/NAME",
		Short: "Bring back a deleted namespace or object, without downtime",
		Long:  undeleteHelp,
		Example: `  kubectl cozy-etcd undelete namespace/shop -n tenant-a
  kubectl cozy-etcd undelete configmap/settings -N shop -n tenant-a --control-plane prod`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			object, err := parseDeletedObject(args, objectNamespace)
			if err != nil {
				return err
			}
			if err := r.parseOptions(cmd, env.Now()); err != nil {
				return err
			}
			r.jobOptions[restoreflags.Undelete] = object
			given := command.GivenFlags(cmd)
			if absolute, isSet := r.jobOptions[restoreflags.RecoveryTime].(string); isSet {
				given["to"] = []string{absolute} // A relative time would mean another moment later.
			}
			r.undeleteArgs = slices.Concat([]string{cmd.Name()}, args, given.Args())

			r.session, err = connect(env, opts)
			if err != nil {
				return err
			}
			return r.runUndelete(cmd.Context(), backupName)
		},
	}

	opts.addCreateFlags(cmd, kinds.RestoreJob, waitForEnd)
	env.AddTargetFlags(cmd, &r.application)
	flags := cmd.Flags()
	addUndeleteOptionFlags(flags)
	flags.StringVarP(&objectNamespace, "object-namespace", "N", "",
		"The object's `namespace` inside the control plane (default: default)")
	flags.StringVar(&backupName, "backup", "",
		"Search from the Backup with this `name` backwards (default: the newest)")
	flags.BoolVar(&r.details, "details", false, detailsUsage)
	flags.BoolVarP(&r.yes, "yes", "y", false, "Do not ask for the cluster's name")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("control-plane", env.CompleteControlPlanes("")))
	return cmd
}

// addUndeleteOptionFlags adds the flags of the command restore that also apply to an undelete.
func addUndeleteOptionFlags(flags *pflag.FlagSet) {
	restoreFlags := pflag.NewFlagSet("", pflag.ContinueOnError)
	restoreflags.Add(restoreFlags)

	// Unlike other restores, an undelete keeps the control plane running by default.
	pause := restoreFlags.Lookup("pause-control-plane")
	pause.DefValue = "false"
	pause.Usage = "Scale the control plane to zero during the write"

	controlPlane := restoreFlags.Lookup("control-plane")
	controlPlane.Usage = "The TenantControlPlane, as `name` or namespace/name, if the etcd has several"

	for _, name := range []string{
		"dry-run",
		"control-plane",
		"pause-control-plane",
		"to",
		"deadline",
		"include-control-planes",
		"allow-unknown-encryption-keys",
	} {
		flags.AddFlag(restoreFlags.Lookup(name))
	}
}

// parseDeletedObject reads the arguments TYPE/NAME or TYPE NAME. It returns the value of the option undelete, which is
// TYPE/NAME or TYPE/NAMESPACE/NAME.
func parseDeletedObject(args []string, namespace string) (string, error) {
	parts := strings.Split(strings.Join(args, "/"), "/")
	if len(parts) != 2 || slices.Contains(parts, "") {
		return "", command.Errorf(command.ExitUsage,
			"name one object as TYPE/NAME, such as namespace/shop. Set its namespace with -N")
	}
	if namespace != "" {
		parts = slices.Insert(parts, 1, namespace)
	}
	return strings.Join(parts, "/"), nil
}

// runUndelete runs the restore. backupName is the value of --backup, and may be empty. A Kubernetes application does
// not support that flag.
func (r *restoration) runUndelete(ctx context.Context, backupName string) error {
	backup := kinds.Ref{Kind: kinds.Backup, Name: backupName}
	if backupName != "" {
		// If the Backup cannot be selected, run tries again and reports the error.
		selected := r.selectBackup(ctx, backup) == nil
		if selected && r.delegated() {
			return command.Errorf(command.ExitUsage,
				"the search for a Kubernetes application starts at its newest state: use --to, not --backup")
		}
	}
	return r.run(ctx, backup)
}

func (r *restoration) undeletes() bool { return r.jobOptions[restoreflags.Undelete] != nil }

// chooseNewest selects the newest Backup of the running cluster's lineage. The search for a deletion starts at that
// Backup. A Backup of one control plane counts only for an undelete in that control plane.
func (r *restoration) chooseNewest(ctx context.Context, set *bases.Set) error {
	if whole := set.Newest(noControlPlane); whole != nil {
		r.backup = set.Newest(r.searchedControlPlane(ctx, whole))
		return nil
	}
	return command.Errorf(command.ExitNotFound,
		"the running etcd %s/%s has no usable Backup. To use one of an earlier etcd, set --backup. List them with: %s",
		set.Namespace, set.Etcd, r.hints.Plugin("backups"))
}

const noControlPlane = ""

// searchedControlPlane returns the control plane of an undelete as NAMESPACE/NAME, or "" if that is not certain.
func (r *restoration) searchedControlPlane(ctx context.Context, whole *backupsv1alpha1.Backup) string {
	names, _ := command.ControlPlanesOf(ctx, r.client, whole)
	if named, _ := r.jobOptions[restoreflags.ControlPlane].(string); named != "" {
		names = slices.DeleteFunc(names, func(name string) bool { return name != named && path.Base(name) != named })
	}
	if len(names) != 1 {
		return noControlPlane
	}
	return names[0]
}

// offersPause reports whether to repeat the failed dry run of an undelete, this time with a pause of the control plane.
// A pause means downtime, so it is offered only if a prompt follows at which the user can decline.
func (r *restoration) offersPause(reason string) bool {
	promptFollows := !r.yes && r.jobOptions[restoreflags.DryRun] == nil
	return r.lacksPauseFlag(reason) && promptFollows
}

// lacksPauseFlag reports whether an undelete was refused because it needs a pause, on which the user has not decided.
func (r *restoration) lacksPauseFlag(reason string) bool {
	userHasDecided := r.jobOptions[restoreflags.PauseControlPlane] != nil
	return r.undeletes() && reason == backupsv1alpha1.ReasonPauseNeeded && !userHasDecided
}
