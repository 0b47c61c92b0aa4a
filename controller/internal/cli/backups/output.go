package backups

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// output is the value of -o, which here also accepts "name".
type output struct {
	command.Output
	names bool
}

func (o *output) addFlag(cmd *cobra.Command) {
	cmd.Flags().VarP(o, "output", "o", "Output format: json, yaml or name")
	formats := cobra.FixedCompletions([]string{"json", "yaml", "name"}, cobra.ShellCompDirectiveNoFileComp)
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("output", formats))
}

// Set implements pflag.Value.
func (o *output) Set(s string) error {
	o.names = strings.EqualFold(s, "name")
	if !o.names && o.Output.Set(s) != nil {
		return errors.New("use json, yaml or name")
	}
	return nil
}
