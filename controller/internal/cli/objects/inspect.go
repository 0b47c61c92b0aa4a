package objects

import (
	"cmp"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/source"
)

func inspectCommand(env *command.Env) *cobra.Command {
	var (
		options  source.Options
		expected artifact.Record
		output   = command.YAML
	)
	cmd := &cobra.Command{
		Use:   "inspect SOURCE",
		Short: "Verify a Backup or snapshot file, and print its etcd metadata",
		Long: `Verify a snapshot as a restore does: its sha256, and every page and entry of the database. Print its
versions, revisions, keys by prefix, authentication state, alarms and members.` + sourceHelp,
		Example: `  kubectl cozy-etcd inspect nightly -n tenant-a
  kubectl cozy-etcd inspect snapshot.db -o json`,
		Args:              cobra.MatchAll(needsArgs(1, "a Backup or snapshot file"), cobra.MaximumNArgs(1)),
		ValidArgsFunction: command.FirstArg(completeSource(env)),
		RunE: func(cmd *cobra.Command, args []string) error {
			snapshot, err := options.Open(cmd.Context(), env, args[0])
			if err != nil {
				return err
			}
			defer snapshot.Close()

			expected.SizeBytes = snapshot.Record.SizeBytes
			expected.Checksum = cmp.Or(expected.Checksum, snapshot.Record.Checksum)
			env.Progressf("Reading %s", args[0])
			description, err := artifact.Describe(cmd.Context(), snapshot.File, expected, os.TempDir())
			if err != nil {
				return fmt.Errorf("verify %s: %w", args[0], err)
			}
			return env.PrintAs(output, description)
		},
	}

	options.AddFlags(cmd)
	command.AddOutputFlag(cmd, &output)
	cmd.Flags().StringVar(&expected.Checksum, "checksum", "",
		"The expected checksum, as `sha256:HEX`. Defaults to that of the Backup")
	cmd.Flags().BoolVar(&expected.AllowBare, "bare", false,
		"Accept a file without etcd's trailing sha256, such as a member's database")
	return cmd
}
