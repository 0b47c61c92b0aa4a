package check

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/version"
)

// versionTimeout is the default of --request-timeout.
const versionTimeout = 5 * time.Second

type versions struct {
	Plugin     string `json:"plugin"`
	Controller string `json:"controller,omitempty"`
	Operator   string `json:"operator,omitempty"`
}

// VersionCommand returns the command "version".
func VersionCommand(env *command.Env) *cobra.Command {
	var (
		clientOnly bool
		output     command.Output
	)
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the versions of the plugin, the controller and the etcd-operator",
		Example: `  kubectl cozy-etcd version
  kubectl cozy-etcd version --client`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var (
				omitted command.Omissions
				err     error
			)
			v := versions{Plugin: version.String()}
			if !clientOnly {
				err = omitted.Tolerate("the cluster's versions", v.readCluster(cmd.Context(), env))
			}
			if err := v.print(env, output); err != nil {
				return err
			}
			env.NoteOmissions(&omitted)
			if errors.Is(err, command.ErrNoCluster) {
				env.Notef("Not shown: the cluster's versions, because %s.\n", err)
				return nil
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&clientOnly, "client", false, "Print only the plugin's version, without contacting a cluster")
	command.AddOutputFlag(cmd, &output)
	return cmd
}

func (v *versions) readCluster(ctx context.Context, env *command.Env) error {
	env.LimitRequests(versionTimeout)
	c, err := env.Client()
	if err != nil {
		return err
	}
	controller, err := findDeployment(ctx, c, controllerName)
	if err != nil {
		return err
	}
	if controller != nil {
		v.Controller = controllerVersion(controller)
	}
	operator, err := findOperator(ctx, c, controller)
	if operator != nil {
		v.Operator = cmp.Or(etcdoperator.ImageTag(operator), "unknown")
	}
	return err
}

func (v *versions) print(env *command.Env, output command.Output) error {
	if output != "" {
		return env.PrintAs(output, v)
	}
	table := env.Table()
	for _, row := range [][2]string{{"Plugin:", v.Plugin}, {"Controller:", v.Controller}, {"etcd-operator:", v.Operator}} {
		if row[1] != "" {
			table.Row(row[0], row[1])
		}
	}
	table.Print()
	return nil
}
