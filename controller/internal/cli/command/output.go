package command

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
)

// Output is the value of -o. It is empty for the output that is meant for people.
type Output string

// Machine-readable formats.
const (
	JSON Output = "json"
	YAML Output = "yaml"
)

// AddOutputFlag adds -o to a command. The current value of o is the default.
func AddOutputFlag(cmd *cobra.Command, o *Output) {
	cmd.Flags().VarP(o, "output", "o", "Output format: json or yaml")
	formats := cobra.FixedCompletions([]string{string(JSON), string(YAML)}, cobra.ShellCompDirectiveNoFileComp)
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("output", formats))
}

// String implements pflag.Value.
func (o *Output) String() string { return string(*o) }

// Type implements pflag.Value.
func (o *Output) Type() string { return "format" }

// Set implements pflag.Value.
func (o *Output) Set(s string) error {
	format := Output(strings.ToLower(s))
	if format != JSON && format != YAML {
		return errors.New("use json or yaml")
	}
	*o = format
	return nil
}

// PrintAs prints v as JSON if o says so, and otherwise as YAML.
func (e *Env) PrintAs(o Output, v any) error {
	if o == JSON {
		return e.JSON(v)
	}
	return e.YAML(v)
}
