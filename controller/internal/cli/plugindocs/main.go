// Command plugindocs writes the plugin's reference from its tree of commands.
//
//	plugindocs OUTPUT
package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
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
	page := []byte(generate(root))
	if err := os.WriteFile(os.Args[1], page, 0o644); err != nil { //nolint:gosec // the caller names the file
		fmt.Fprintln(os.Stderr, "plugindocs:", err)
		os.Exit(1)
	}
}

// generate returns the page: a table of the commands, a table of the exit codes, and a section for each command.
func generate(root *cobra.Command) string {
	var index, sections strings.Builder
	// The commands without a group come last.
	noGroup := &cobra.Group{}
	for _, group := range append(root.Groups(), noGroup) {
		for _, cmd := range root.Commands() {
			if cmd.GroupID == group.ID {
				addCommand(cmd, &index, &sections)
			}
		}
	}

	index.WriteString("\n## Exit codes\n\n| Exit code | Commands | Meaning |\n|---|---|---|\n")
	for _, exit := range command.ExitCodes {
		commands := cmp.Or(strings.Join(exit.Commands, ", "), "All")
		fmt.Fprintf(&index, "| %d | %s | %s |\n", exit.Code, commands, exit.Meaning)
	}
	return header + "| Command | Purpose |\n|---|---|\n" + index.String() + sections.String()
}

// markdownEscaper keeps text from being read as an HTML tag, or as the end of a table's cell.
var markdownEscaper = strings.NewReplacer("<", "&lt;", ">", "&gt;", "|", `\|`)

// addCommand adds a command to the index, and adds its section. For a command that only groups others, it adds the
// subcommands instead.
func addCommand(cmd *cobra.Command, index, sections *strings.Builder) {
	if !cmd.IsAvailableCommand() {
		return
	}
	if cmd.HasAvailableSubCommands() {
		for _, child := range cmd.Commands() {
			addCommand(child, index, sections)
		}
		return
	}

	name := strings.TrimPrefix(cmd.CommandPath(), command.Name+" ")
	usage := name + strings.TrimPrefix(cmd.Use, cmd.Name())
	anchor := strings.ReplaceAll(name, " ", "-")
	fmt.Fprintf(index, "| [`%s`](#%s) | %s |\n",
		strings.ReplaceAll(usage, "|", `\|`), anchor, markdownEscaper.Replace(cmd.Short))

	description := cmp.Or(cmd.Long, cmd.Short+".")
	fmt.Fprintf(sections, "\n## %s\n\n%s\n\n", name, markdownEscaper.Replace(description))

	unindentedExample := strings.TrimSpace(strings.ReplaceAll("\n"+cmd.Example, "\n  ", "\n"))
	sections.WriteString("```sh\n" + unindentedExample + "\n```\n")

	if cmd.HasAvailableLocalFlags() {
		sections.WriteString("\n| Flag | Description |\n|---|---|\n")
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) { sections.WriteString(flagRow(flag)) })
	}
}

// emptyDefaults are the default values that the page does not mention.
var emptyDefaults = []string{"", "false", "0", "0s", "[]"}

// flagRow returns a flag's row in the table of its command, or "" for a hidden flag.
func flagRow(flag *pflag.Flag) string {
	if flag.Hidden {
		return ""
	}

	placeholder, usage := pflag.UnquoteUsage(flag)
	syntax := strings.TrimSpace("--" + flag.Name + " " + strings.ToUpper(placeholder))
	if flag.Shorthand != "" {
		syntax = "-" + flag.Shorthand + ", " + syntax
	}
	if !slices.Contains(emptyDefaults, flag.DefValue) {
		usage += " (default " + flag.DefValue + ")"
	}
	return fmt.Sprintf("| `%s` | %s |\n", syntax, markdownEscaper.Replace(usage))
}
