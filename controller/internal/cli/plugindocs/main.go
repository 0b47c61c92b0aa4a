// Command plugindocs writes the plugin's reference from its tree of commands.
//
//	plugindocs OUTPUT
package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

const header = `<!-- Generated from the plugin's help texts. Edit those and run "make generate". -->

# kubectl cozy-etcd

Every command takes kubectl's connection flags, such as -n, --context, --kubeconfig and --as. Color and progress appear only on a
terminal, and NO_COLOR turns color off. Control characters in names and values are printed as escapes.

`

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: plugindocs OUTPUT")
		os.Exit(2)
	}
	root := cli.Root(command.NewEnv(terminal.New(strings.NewReader(""), io.Discard, io.Discard)))
	if err := os.WriteFile(os.Args[1], []byte(generate(root)), 0o644); err != nil { //nolint:gosec // the caller names the file
		fmt.Fprintln(os.Stderr, "plugindocs:", err)
		os.Exit(1)
	}
}

func generate(root *cobra.Command) string {
	var index, body strings.Builder
	for _, group := range append(root.Groups(), &cobra.Group{}) {
		for _, cmd := range root.Commands() {
			if cmd.GroupID == group.ID {
				describe(cmd, &index, &body)
			}
		}
	}
	index.WriteString("\n| Exit code | Meaning |\n|---|---|\n")
	for _, c := range command.ExitCodes {
		fmt.Fprintf(&index, "| %d | %s |\n", c.Code, c.Meaning)
	}
	return header + "| Command | Purpose |\n|---|---|\n" + index.String() + body.String()
}

var escape = strings.NewReplacer("<", "&lt;", ">", "&gt;", "|", `\|`)

// describe adds a command and its subcommands. A command that only groups others gets no section.
func describe(cmd *cobra.Command, index, body *strings.Builder) {
	if !cmd.IsAvailableCommand() {
		return
	}
	if cmd.HasAvailableSubCommands() {
		for _, child := range cmd.Commands() {
			describe(child, index, body)
		}
		return
	}
	name := strings.TrimPrefix(cmd.CommandPath(), command.Name+" ")
	usage := name + strings.TrimPrefix(cmd.Use, cmd.Name())
	fmt.Fprintf(index, "| [`%s`](#%s) | %s |\n", strings.ReplaceAll(usage, "|", `\|`),
		strings.ReplaceAll(name, " ", "-"), escape.Replace(cmd.Short))
	fmt.Fprintf(body, "\n## %s\n\n%s\n\n", name, escape.Replace(cmp.Or(cmd.Long, cmd.Short+".")))
	body.WriteString("```sh\n" + strings.TrimSpace(strings.ReplaceAll("\n"+cmd.Example, "\n  ", "\n")) + "\n```\n")
	if cmd.HasAvailableLocalFlags() {
		body.WriteString("\n| Flag | Description |\n|---|---|\n")
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { body.WriteString(flagRow(f)) })
	}
}

func flagRow(f *pflag.Flag) string {
	if f.Hidden {
		return ""
	}
	value, usage := pflag.UnquoteUsage(f)
	flag := strings.TrimSpace("--" + f.Name + " " + strings.ToUpper(value))
	if f.Shorthand != "" {
		flag = "-" + f.Shorthand + ", " + flag
	}
	switch f.DefValue {
	case "", "false", "0", "0s", "[]":
	default:
		usage += " (default " + f.DefValue + ")"
	}
	return fmt.Sprintf("| `%s` | %s |\n", flag, escape.Replace(usage))
}
