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

// generate returns the page: a table of the commands, a table of the exit codes, a section for each command, and what
// several commands share.
func generate(root *cobra.Command) string {
	var commands []*cobra.Command
	// The commands without a group come last.
	noGroup := &cobra.Group{}
	for _, group := range append(root.Groups(), noGroup) {
		for _, cmd := range root.Commands() {
			if cmd.GroupID == group.ID {
				commands = append(commands, runnable(cmd)...)
			}
		}
	}

	var index, sections strings.Builder
	common := findShared(commands)
	for _, cmd := range commands {
		addCommand(cmd, common, &index, &sections)
	}

	index.WriteString("\n## Exit codes\n\n| Exit code | Commands | Meaning |\n|---|---|---|\n")
	for _, exit := range command.ExitCodes {
		names := cmp.Or(strings.Join(exit.Commands, ", "), "All")
		fmt.Fprintf(&index, "| %d | %s | %s |\n", exit.Code, names, exit.Meaning)
	}
	return header + "| Command | Purpose |\n|---|---|\n" + index.String() + sections.String() + common.sections()
}

// markdownEscaper keeps text from being read as an HTML tag, or as the end of a table's cell.
var markdownEscaper = strings.NewReplacer("<", "&lt;", ">", "&gt;", "|", `\|`)

// runnable returns a command, or the subcommands of one that only groups others.
func runnable(cmd *cobra.Command) []*cobra.Command {
	if !cmd.IsAvailableCommand() {
		return nil
	}
	if !cmd.HasAvailableSubCommands() {
		return []*cobra.Command{cmd}
	}
	var commands []*cobra.Command
	for _, child := range cmd.Commands() {
		commands = append(commands, runnable(child)...)
	}
	return commands
}

// addCommand adds a command to the index, and adds its section.
func addCommand(cmd *cobra.Command, common shared, index, sections *strings.Builder) {
	name := strings.TrimPrefix(cmd.CommandPath(), command.Name+" ")
	usage := name + strings.TrimPrefix(cmd.Use, cmd.Name())
	anchor := strings.ReplaceAll(name, " ", "-")
	fmt.Fprintf(index, "| [`%s`](#%s) | %s |\n",
		strings.ReplaceAll(usage, "|", `\|`), anchor, markdownEscaper.Replace(cmd.Short))

	description := common.shorten(cmp.Or(cmd.Long, cmd.Short+"."))
	fmt.Fprintf(sections, "\n## %s\n\n%s\n\n", name, markdownEscaper.Replace(description))

	unindentedExample := strings.TrimSpace(strings.ReplaceAll("\n"+cmd.Example, "\n  ", "\n"))
	sections.WriteString("```sh\n" + unindentedExample + "\n```\n")

	var rows, sharedNames []string
	for _, flag := range flagsOf(cmd) {
		if row := flagRow(flag); row == common.flagRows[flag.Name] {
			sharedNames = append(sharedNames, "`--"+flag.Name+"`")
		} else {
			rows = append(rows, row)
		}
	}
	if len(rows) > 0 {
		sections.WriteString(flagTable + strings.Join(rows, ""))
	}
	if len(sharedNames) > 0 {
		fmt.Fprintf(sections, "\n[Shared flags](#shared-flags): %s.\n", strings.Join(sharedNames, ", "))
	}
}

const flagTable = "\n| Flag | Description |\n|---|---|\n"

// flagsOf returns the flags of a command that are neither inherited nor hidden.
func flagsOf(cmd *cobra.Command) []*pflag.Flag {
	var flags []*pflag.Flag
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden {
			flags = append(flags, flag)
		}
	})
	return flags
}

// emptyDefaults are the default values that the page does not mention.
var emptyDefaults = []string{"", "false", "0", "0s", "[]"}

// flagRow returns a flag's row in a table.
func flagRow(flag *pflag.Flag) string {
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
