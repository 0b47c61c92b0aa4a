package actions

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/bases"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const undeleteHelp = `Bring back a deleted namespace with its contents, or one deleted object, while the control plane keeps running.

The controller finds the moment before the deletion began in the change log, or else takes the newest Backup that has the object.
Objects return with their UIDs. Nothing that exists is changed, and data on deleted disks does not return.
If the same deletion took more, the command prints another one that brings back all of it.

The command prints what comes back, and asks once. If the API servers have to be stopped, it says why before it asks.
With --yes, it stops them only if --pause-control-plane is set. The exit code is 3 if the dry run or the restore fails.`

func undeleteCommand(env *command.Env) *cobra.Command {
	var (
		o         options
		r         restoration
		backup    = kinds.Ref{Kind: kinds.Backup}
		namespace string
	)
	cmd := &cobra.Command{
		Use:   "undelete TYPE/NAME",
		Short: "Bring back a deleted namespace or object, without downtime",
		Long:  undeleteHelp,
		Example: `  kubectl cozy-etcd undelete namespace/shop -n tenant-a
  kubectl cozy-etcd undelete configmap/settings -N shop -n tenant-a --control-plane prod`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			object := strings.Split(strings.Join(args, "/"), "/")
			if len(object) != 2 || slices.Contains(object, "") {
				return command.Errorf(command.ExitUsage, "name one object as TYPE/NAME, such as namespace/shop. Set its namespace with -N")
			}
			if namespace != "" {
				object = slices.Insert(object, 1, namespace)
			}
			if err := r.parseOptions(cmd, env.Now()); err != nil {
				return err
			}
			r.jobOptions[restoreflags.Undelete] = strings.Join(object, "/")
			if r.session, err = connect(env, o); err != nil {
				return err
			}
			if backup.Name != "" && r.readBackup(cmd.Context(), backup) == nil && r.delegated() {
				return command.Errorf(command.ExitUsage, "the search for a Kubernetes application starts at its newest state: use --to, not --backup")
			}
			return r.run(cmd.Context(), backup)
		},
	}
	o.addCreateFlags(cmd, kinds.RestoreJob, true)
	env.AddTargetFlags(cmd, &r.application)
	flags, all := cmd.Flags(), pflag.NewFlagSet("", pflag.ContinueOnError)
	restoreflags.Add(all)
	all.Lookup("pause-control-plane").DefValue = "false"
	all.Lookup("pause-control-plane").Usage = "Scale the control plane to zero during the write"
	all.Lookup("control-plane").Usage = "The TenantControlPlane, as `name` or namespace/name, if the etcd has several"
	for _, name := range []string{
		"dry-run", "control-plane", "pause-control-plane", "to", "deadline", "include-control-planes", "allow-unknown-encryption-keys",
	} {
		flags.AddFlag(all.Lookup(name))
	}
	flags.StringVarP(&namespace, "object-namespace", "N", "", "The object's `namespace` inside the control plane (default: default)")
	flags.StringVar(&backup.Name, "backup", "", "Search from the Backup with this `name` backwards (default: the newest)")
	flags.BoolVarP(&r.yes, "yes", "y", false, "Do not ask for the cluster's name")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("control-plane", env.CompleteControlPlanes("")))
	return cmd
}

func (r *restoration) undeletes() bool { return r.jobOptions[restoreflags.Undelete] != nil }

// chooseNewest sets the Backup at which the search for a deletion starts.
func (r *restoration) chooseNewest(set *bases.Set) error {
	for _, b := range slices.Backward(set.Backups) {
		if _, earlier := set.Lineage(b); !earlier {
			r.backup = b
			return nil
		}
	}
	return command.Errorf(command.ExitNotFound, "the running etcd %s/%s has no usable Backup. To use one of an earlier etcd, set --backup. "+
		"List them with: %s", set.Namespace, set.Etcd, r.hints.Plugin("backups"))
}

// offersPause reports whether a refused dry run is repeated with a pause. Only a user who is asked afterwards can accept that downtime.
func (r *restoration) offersPause(reason string) bool {
	return r.undeletes() && reason == backupsv1alpha1.ReasonPauseNeeded && !r.yes &&
		r.jobOptions[restoreflags.PauseControlPlane] == nil && r.jobOptions[restoreflags.DryRun] == nil
}

// describeUndelete says what is created, on stderr like the prompt. findings may be nil.
func (r *restoration) describeUndelete(findings *report.Report) {
	r.Notef("\nThis undeletes %s", r.jobOptions[restoreflags.Undelete])
	if findings != nil && findings.Scope != nil {
		r.Notef(": %s, as of %s", text.Count(findings.Scope.Created, "object"), r.restoredState(findings))
	}
	r.Notef(".\nNo object is updated or deleted. ")
	if r.jobOptions[restoreflags.PauseControlPlane] == true {
		r.Notef("%s\n", terminal.Yellow("The API servers of the control plane are stopped meanwhile."))
	} else {
		r.Notef("The control plane keeps running.\n")
	}
}
