package objects

import (
	"cmp"
	"context"
	"errors"
	"flag"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

func importCommand(env *command.Env) *cobra.Command {
	var (
		options importer.Options
		file    fileImport
		output  command.Output
	)
	cmd := &cobra.Command{
		Use:   "import (--class NAME | --file FILE --control-plane NAME)",
		Short: "Create Backups for the snapshots in a bucket or a mirror, or for an exported file",
		Long: `Create Backups for the snapshots in the bucket of a BackupClass, or for the copies in a BackupMirror.
To also install and restore the etcds, use recover.

It reads the bucket with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and a mirror or a private store with its own Secret.
It imports the snapshots of all tenants, unless -n or --tenant selects one.
In a private store, the snapshots of an earlier namespace of the same name need both -n and --lineage.
The exit code is 3 if a snapshot or the keys of a control plane were refused; the rest is imported.

` + importFileHelp,
		Example: `  # See what is in the bucket
  kubectl cozy-etcd import --class etcd-s3 --dry-run

  # Import the newest snapshot of one tenant, with the keys of its control planes
  kubectl cozy-etcd import --class etcd-s3 -n tenant-a --newest 1 --identity key.txt

  # List a tenant's copies in a mirror
  kubectl cozy-etcd import --class etcd-s3 --mirror offsite --identity key.txt -n tenant-a --dry-run

  # Make a Backup of an exported control plane, on the etcd that it uses now
  kubectl cozy-etcd import --file prod.control-plane --control-plane prod -n tenant-b`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("file") {
				return file.run(cmd.Context(), env, &options, output)
			}
			if cmd.Flags().Changed("etcd") {
				return command.Errorf(command.ExitUsage, "--etcd applies only with --file: leave it out")
			}
			return runImport(cmd.Context(), env, &options, output)
		},
	}

	// These flags are the same as those of "etcd-controller import".
	shared := flag.NewFlagSet(cmd.Name(), flag.ContinueOnError)
	options.Register(shared)
	cmd.Flags().AddGoFlagSet(shared)
	command.AddOutputFlag(cmd, &output)
	// The plugin has -o, and accepts --json only for scripts that were written for "etcd-controller import".
	cobra.CheckErr(cmd.Flags().MarkHidden("json"))
	file.addFlags(cmd, env)
	cmd.MarkFlagsOneRequired("class", "file")
	return cmd
}

// runImport imports the snapshots, and prints the report. An import that fails in part has both a report and an error.
func runImport(ctx context.Context, env *command.Env, options *importer.Options, output command.Output) error {
	namespace := *env.Flags.Namespace
	options.Tenant = cmp.Or(options.Tenant, namespace)
	if namespace != "" && namespace != options.Tenant {
		return command.Errorf(command.ExitUsage,
			"-n is %q, but --tenant is %q. Set only one", namespace, options.Tenant)
	}

	report, importErr := options.Run(ctx, func() (client.Client, error) { return env.Client() })
	if report == nil {
		return importErr
	}
	if errors.Is(importErr, importer.ErrRefused) {
		importErr = command.Errorf(command.ExitFailed, "%w", importErr)
	}

	if options.JSON {
		output = command.JSON
	}
	if output == "" {
		return errors.Join(importErr, report.Table(env.Out))
	}
	// Without items, the output must have an empty list and not null.
	report.Items = append([]*importer.Item{}, report.Items...)
	return errors.Join(importErr, env.PrintAs(output, report))
}
