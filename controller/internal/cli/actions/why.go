package actions

import (
	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

func whyCommand(env *command.Env) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "why KIND/NAME",
		Short: "Follow a stuck or failed object to its cause, and print the remedy",
		Long: `Follow a stuck or failed object to its cause, such as a lock holder, a Pod or the store, and print the remedy.

KIND is backupjob, restorejob, etcdopsrequest, backup, backupmirror, plan, etcdcluster, etcdautoscaler, or etcd for the GitOps wrapper.
The command changes nothing. It lists what it could not read, and exits with 3 if the object needs attention.`,
		Example: `  kubectl cozy-etcd why backupjob/before-upgrade -n tenant-a
  kubectl cozy-etcd why etcdcluster etcd -n tenant-a
  kubectl cozy-etcd why plan/nightly -n tenant-a -o json`,
		Args:              cobra.RangeArgs(1, 2),
		ValidArgsFunction: completeRefs(env, kinds.All),
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := kinds.Parse(args, kinds.All...)
			if err != nil {
				return err
			}
			s, err := connect(env, o)
			if err != nil {
				return err
			}
			explanation, err := s.explainer().Explain(cmd.Context(), ref)
			switch {
			case err != nil:
				return err
			case cmd.Context().Err() != nil: // the explanation is incomplete
				return cmd.Context().Err()
			case o.output == "":
				explanation.Print(s.Printf)
			default:
				err = s.PrintAs(o.output, explanation)
			}
			if err == nil && explanation.NeedsAttention {
				return command.Exit(command.ExitFailed)
			}
			return err
		},
	}
	command.AddOutputFlag(cmd, &o.output)
	return cmd
}
