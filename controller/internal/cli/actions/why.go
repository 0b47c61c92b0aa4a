package actions

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

func whyCommand(env *command.Env) *cobra.Command {
	var opts options
	cmd := &cobra.Command{
		Use:   "why KIND/NAME",
		Short: "Follow a stuck or failed object to its cause, and print the remedy",
		Long: `Follow a stuck or failed object to its cause, such as a lock holder, a Pod or the store, and print the remedy.

KIND is backupjob, restorejob, etcdopsrequest, backup, backupmirror, plan, etcdcluster, etcdautoscaler, or etcd for the GitOps wrapper.
The command changes nothing. It lists what it could not read, and exits with 3 if the object needs attention.`,
		Example: `  kubectl cozy-etcd why backupjob/before-upgrade -n tenant-a
  kubectl cozy-etcd why etcd -n tenant-a   # short for etcdcluster/etcd
  kubectl cozy-etcd why plan/nightly -n tenant-a -o json`,
		Args:              cobra.RangeArgs(1, 2),
		ValidArgsFunction: completeRefs(env, kinds.All),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && args[0] == "etcd" {
				// That is the name of every EtcdCluster that the chart installs.
				args = []string{"etcdcluster/etcd"}
			}
			ref, err := kinds.Parse(args, kinds.All...)
			if err != nil {
				return err
			}
			s, err := connect(env, opts)
			if err != nil {
				return err
			}
			return s.printExplanation(cmd.Context(), ref)
		},
	}
	command.AddOutputFlag(cmd, &opts.output)
	return cmd
}

// printExplanation explains an object. If the object needs attention, it ends the plugin with ExitFailed.
func (s *session) printExplanation(ctx context.Context, ref kinds.Ref) error {
	explanation, err := s.explainer().Explain(ctx, ref)
	if err != nil {
		return err
	}
	// After Ctrl-C, the explanation is incomplete.
	if err := ctx.Err(); err != nil {
		return err
	}

	if s.output == "" {
		explanation.Print(s.Printf)
	} else if err := s.PrintAs(s.output, explanation); err != nil {
		return err
	}

	if explanation.NeedsAttention {
		return command.Exit(command.ExitFailed)
	}
	return nil
}
