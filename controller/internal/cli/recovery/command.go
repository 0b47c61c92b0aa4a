// Package recovery implements the recover command, which brings etcds back from a mirror or a bucket after a disaster.
//
// Package planning first makes a plan for each etcd, with the help of packages state and install. All three only read.
// After the user's confirmation, a session carries out the plans (recoverEtcd in session.go). Each step is skipped if
// a comparison of the cluster with the source shows that it is done, so a run can be interrupted and repeated. Package
// execution has the progress, package full adds the steps of --full, and package report prints the plan and the result.
//
// The glossary, docs/concepts/glossary.md, has the product's terms. The package adds these:
//
//   - The source is the mirror, or the bucket of a BackupClass, that the snapshots are read from.
//   - The head of a change log is the cluster's record of how far the log has been written.
//   - The recovered state is the data that the etcd gets: a snapshot, plus its change log up to some position.
//   - A record is what is known of one control plane, and its verdict says whether it returns. A deleted control plane
//     returns alone: it has a state of its own, which a live restore writes into the etcd.
//   - A sighting is a snapshot in any store. The chosen states are checked against all sightings (state/check.go).
//   - A recovery document is stored with a snapshot. It has the keys and specs of the control planes, and the release
//     that installed the etcd.
//   - The keys of a control plane are its CA and its service-account key. Its schema is the prefix of its data in etcd.
//   - A successor is a control plane that was created again under the same name, but with another schema.
package recovery

import (
	"context"
	"flag"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
)

const longHelp = "Recover the etcds of tenants, and their control planes' keys, " +
	"from a BackupMirror or from the bucket of a BackupClass.\n" +
	"\n" +
	"The command shows a plan and asks for confirmation. " +
	"For each etcd it then creates the namespace, imports the newest snapshot, restores\n" +
	"the keys, installs the etcd with its previous values, and restores the data. " +
	"Last, it prints the control planes' manifests to stdout.\n" +
	"You can interrupt it and run it again. " +
	"The exit code is 3 if anything was left out; the rest is not affected.\n" +
	"\n" +
	"With --full, it also creates the Tenants, applications, worker pools and Plans, and prints no manifests.\n" +
	"Exit code 0 then means that each control plane serves, and that each etcd that had a Plan is Protected.\n" +
	"\n" +
	"An etcd with a change log is recovered to the end of that log, unless --to says otherwise. " +
	"If the log cannot be used, it is refused.\n" +
	"A control plane that was deleted, or created again with a new key prefix, gets its last data " +
	"if --include-control-planes names it.\n" +
	"An application's own etcd returns with that application, also without --full.\n" +
	"Without --full, an etcd that Flux installed gets its HelmRelease back, from a mirror or a private store.\n" +
	"Otherwise --chart installs it, with the helm program.\n" +
	"A private store is read with its Secret in the controller's namespace, and needs no other key.\n" +
	"Any other bucket is read with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or else with a --credentials " +
	"that has no {namespace}.\n" +
	"For a restore from a mirror, the private key is stored in the controller's namespace, and deleted afterwards."

const examples = `  # Show what would be done
  kubectl cozy-etcd recover -A --mirror offsite --identity key.txt --dry-run

  # Bring back all etcds of a lost Cozystack
  kubectl cozy-etcd recover -A --full --mirror offsite --identity key.txt

  # Do the same from a private store
  kubectl cozy-etcd recover -A --full --class cozy-etcd

  # Recover one tenant and start its control planes
  kubectl cozy-etcd recover -n tenant-a --mirror offsite --identity key.txt --apply \
    --credentials 'default/s3-{namespace}' --chart oci://REGISTRY/charts/etcd

  # Recover from a bucket to a time, with the public signing keys of the lost cluster
  kubectl cozy-etcd recover -n tenant-a --class etcd-s3 --identity key.txt --signing-keys keys.pem ` +
	`--to 2026-12-24T14:02:00Z

  # Rehearse in a second cluster, without writing to production's bucket
  kubectl cozy-etcd recover -n tenant-a --class etcd-s3 --identity key.txt --rehearse --staging-class scratch`

// offeredRestoreFlags are the flags of "restore" that "recover" has too. Each can help when a RestoreJob refuses or
// fails.
var offeredRestoreFlags = []string{
	"deadline",
	"allow-other-minor",
	"allow-unknown-encryption-keys",
	"include-control-planes",
	"safety-snapshot",
	"skip-download-check",
}

// Command returns the recover command.
func Command(env *command.Env) *cobra.Command {
	return newCommand(env, connect)
}

// newCommand returns a command that runs the session that connect opens.
func newCommand(
	env *command.Env, connect func(context.Context, *command.Env, *planning.Options) (*session, error),
) *cobra.Command {
	return withFlags(env, func(ctx context.Context, o *planning.Options) error {
		if err := loadFlags(env, o); err != nil {
			return err
		}
		s, err := connect(ctx, env, o)
		if err != nil {
			return err
		}
		return s.run(ctx)
	})
}

// withFlags returns a command that parses the flags, and passes them to run.
func withFlags(env *command.Env, run func(context.Context, *planning.Options) error) *cobra.Command {
	var o planning.Options
	restoreFlags := pflag.NewFlagSet("restore", pflag.ContinueOnError)
	cmd := &cobra.Command{
		Use:               "recover (-n NAMESPACE | -A) (--mirror NAME | --class NAME)",
		Short:             "Recover tenants from a mirror or a bucket, after a disaster",
		Long:              longHelp,
		Example:           examples,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			restoreOptions, err := restoreflags.FromFlags(restoreFlags)
			if err != nil {
				return command.Errorf(command.ExitUsage, "%w", err)
			}
			o.RestoreOptions = restoreOptions

			if cmd.Flags().Changed("to") && o.To == "" {
				return command.Errorf(command.ExitUsage, "--to is empty: set a value, or remove the flag")
			}
			o.Given = command.GivenFlags(cmd)
			return run(cmd.Context(), &o)
		},
	}

	sourceFlags := flag.NewFlagSet(cmd.Name(), flag.ContinueOnError)
	o.Register(sourceFlags)
	cmd.Flags().AddGoFlagSet(sourceFlags)

	restoreflags.Add(restoreFlags)
	for _, name := range offeredRestoreFlags {
		cmd.Flags().AddFlag(restoreFlags.Lookup(name))
	}

	o.AddFlags(cmd.Flags())
	for _, name := range []string{"class", "staging-class"} {
		cobra.CheckErr(cmd.RegisterFlagCompletionFunc(name, env.CompleteNames(&backupsv1alpha1.BackupClassList{})))
	}
	return cmd
}

// loadFlags checks the flags, and reads the files that they name.
func loadFlags(env *command.Env, o *planning.Options) error {
	if problem := o.UsageProblem(*env.Flags.Namespace); problem != "" {
		return command.Errorf(command.ExitUsage, "%s", problem)
	}
	// Load reads the files of --identity and --ca-bundle.
	if err := o.Load(); err != nil {
		return command.Errorf(command.ExitUsage, "%w", err)
	}
	if err := o.LoadChangeLogFlags(env.Now()); err != nil {
		return command.Errorf(command.ExitUsage, "%w", err)
	}
	return nil
}
