// Package recovery implements the recover command. Each step is skipped if the cluster shows that it is done, so a run keeps no state.
package recovery

import (
	"cmp"
	"context"
	"flag"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
)

// options are the command's flags.
type options struct {
	importer.Source
	all                 bool
	exclude, lineages   []string
	backup              string
	to, signingKeysFile string
	// target is zero if no change log is to be used.
	target                        changelog.Target
	signingKeys                   changelog.Keys
	credentials                   string
	chart, chartVersion           string
	apply, showSecrets            bool
	dryRun, yes, overwrite        bool
	rehearse                      bool
	stagingClass, stagingEndpoint string
	parallel                      int
	timeout                       time.Duration
	restore                       restoreflags.Options
}

const long = `Recover the etcds of tenants, and their control planes' keys, from a BackupMirror or from the bucket of a BackupClass.

The command shows a plan and asks for confirmation. For each etcd it then creates the namespace, imports the newest snapshot, restores
the keys, installs the etcd with its previous values, and restores the data. Last, it prints the control planes' manifests to stdout.
You can interrupt it and run it again. The exit code is 3 if an etcd was not recovered; the others are not affected.

An etcd with a change log is recovered to the end of that log, unless --to says otherwise. If the log cannot be used, it is refused.
A control plane that was created again with a new key prefix gets its data if --include-control-planes names it.
An etcd that Flux installed gets its HelmRelease back, from a mirror. Otherwise --chart installs it, with the helm program.
A bucket is read with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or else with --credentials.
For a restore from a mirror, the private key is stored in the controller's namespace, and deleted afterwards.`

// restoreFlags are the RestoreJob options that can get a recovery past a refusal.
var restoreFlags = []string{"deadline", "allow-other-minor", "allow-unknown-encryption-keys", "include-control-planes"}

// Command returns the recover command.
func Command(env *command.Env) *cobra.Command {
	var o options
	restore := pflag.NewFlagSet("restore", pflag.ContinueOnError)
	cmd := &cobra.Command{
		Use:   "recover (-n NAMESPACE | -A) (--mirror NAME | --class NAME)",
		Short: "Recover tenants from a mirror or a bucket, after a disaster",
		Long:  long,
		Example: `  # Show what would be done
  kubectl cozy-etcd recover -A --mirror offsite --identity key.txt --dry-run

  # Recover one tenant and start its control planes
  kubectl cozy-etcd recover -n tenant-a --mirror offsite --identity key.txt --apply \
    --credentials default/etcd-backup-credentials --chart oci://REGISTRY/charts/etcd

  # Recover from a bucket to a time, with the public signing keys of the lost cluster
  kubectl cozy-etcd recover -n tenant-a --class etcd-s3 --identity key.txt --signing-keys keys.pem --to 2026-12-24T14:02:00Z

  # Rehearse in a second cluster, without writing to production's bucket
  kubectl cozy-etcd recover -n tenant-a --class etcd-s3 --identity key.txt --rehearse --staging-class scratch`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if o.restore, err = restoreflags.FromFlags(restore); err != nil {
				return command.Errorf(command.ExitUsage, "%w", err)
			}
			if cmd.Flags().Changed("to") && o.to == "" {
				return command.Errorf(command.ExitUsage, "--to is empty: set a value, or remove the flag")
			}
			return o.run(cmd.Context(), env)
		},
	}
	source := flag.NewFlagSet(cmd.Name(), flag.ContinueOnError)
	o.Register(source)
	cmd.Flags().AddGoFlagSet(source)
	restoreflags.Add(restore)
	for _, name := range restoreFlags {
		cmd.Flags().AddFlag(restore.Lookup(name))
	}
	o.addFlags(cmd.Flags())
	for _, name := range []string{"class", "staging-class"} {
		cobra.CheckErr(cmd.RegisterFlagCompletionFunc(name, env.CompleteNames(&backupsv1alpha1.BackupClassList{})))
	}
	return cmd
}

func (o *options) addFlags(f *pflag.FlagSet) {
	f.BoolVarP(&o.all, "all-namespaces", "A", false, "Recover every etcd that the source has")
	f.StringSliceVar(&o.exclude, "exclude", nil, "With -A: leave out these `namespaces`, such as those of deleted tenants")
	f.StringSliceVar(&o.lineages, "lineage", nil, "For etcds with several lineages: the `IDs` of those to recover, or \"newest\"")
	f.StringVar(&o.backup, "backup", "", "With -n: recover the Backup with this `name` instead of the newest")
	f.StringVar(&o.to, "to", "",
		"The `time` to recover, \"latest\", or \"snapshot\" for no change log (default: latest; snapshot with --backup or without a log)")
	f.StringVar(&o.signingKeysFile, "signing-keys", "",
		"A PEM `file` with the public keys that signed the change logs. The controller trusts them from then on. A mirror has its own")
	f.StringVar(&o.credentials, "credentials", "",
		"A Secret, as `namespace/name`, with the S3 credentials of the store that stages restores. It is copied to namespaces that lack them")
	f.StringVar(&o.chart, "chart", "", "The tenant `chart` for etcds that are not installed, as helm accepts it")
	f.StringVar(&o.chartVersion, "chart-version", "", "The `version` of that chart (default: helm's choice)")
	f.BoolVar(&o.apply, "apply", false, "Create the control planes. Only from a mirror, and only in the tenant's own namespaces")
	f.BoolVar(&o.showSecrets, "show-secrets", false, "Also print the values of releases, which may contain secrets")
	f.BoolVar(&o.dryRun, "dry-run", false, "Only print the plan and the manifests")
	f.BoolVarP(&o.yes, "yes", "y", false, "Do not ask for confirmation. Etcds that have data are then refused, unless --overwrite is set")
	f.BoolVar(&o.overwrite, "overwrite", false, "Replace the data of existing etcds without asking for each name")
	f.BoolVar(&o.rehearse, "rehearse", false, "Never write to the source store. Needs --staging-class")
	f.StringVar(&o.stagingClass, "staging-class", "", "With --rehearse: the `name` of a BackupClass with another bucket")
	f.StringVar(&o.stagingEndpoint, "staging-endpoint", "", "With --rehearse: the `URL` to use instead of that class's endpoint")
	f.IntVar(&o.parallel, "parallel", 4, "The `number` of etcds to recover at once")
	f.DurationVar(&o.timeout, "timeout", 15*time.Minute, "Give up on an etcd that has not started this `duration` after its installation")
}

// problem returns what is wrong with the flags, or "".
func (o *options) problem(namespace string) string {
	for _, c := range []struct {
		wrong   bool
		message string
	}{
		{o.all == (namespace != ""), "select either one tenant with -n NAMESPACE, or all with -A"},
		{o.Mirror == "" && o.Class == "", "name the source: a BackupMirror with --mirror, or the bucket of a BackupClass with --class"},
		{o.apply && o.Mirror == "", "--apply needs --mirror. Tenants can write a class's bucket and forge the specs in it: " +
			"leave out --apply, review the printed manifests, and apply them yourself"},
		{o.backup != "" && o.all, "--backup names a Backup of one tenant: use it with -n"},
		{len(o.exclude) > 0 && !o.all, "--exclude needs -A"},
		{o.rehearse && o.stagingClass == "", "--rehearse needs --staging-class: a restore stages its snapshot in a writable store, " +
			"which must not be the source. Create a BackupClass with another bucket"},
		{!o.rehearse && o.stagingClass+o.stagingEndpoint != "", "--staging-class and --staging-endpoint need --rehearse"},
		{o.rehearse && o.Mirror != "" && o.Class != "", "a rehearsal from a mirror uses only --staging-class: leave out --class"},
		{o.chartVersion != "" && o.chart == "", "--chart-version needs --chart"},
		{o.parallel < 1, "--parallel must be at least 1"},
		{o.timeout <= 0, "--timeout must be a positive duration, such as 15m"},
	} {
		if c.wrong {
			return c.message
		}
	}
	return ""
}

func (o *options) run(ctx context.Context, env *command.Env) error {
	if problem := o.problem(*env.Flags.Namespace); problem != "" {
		return command.Errorf(command.ExitUsage, "%s", problem)
	}
	if err := cmp.Or(o.Load(), o.loadTarget(env.Now())); err != nil {
		return command.Errorf(command.ExitUsage, "%w", err)
	}
	s, err := connect(ctx, env, o)
	if err != nil {
		return err
	}
	return s.run(ctx)
}
