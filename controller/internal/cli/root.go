// Package cli assembles the commands of "kubectl cozy-etcd". The plugin has no logic of its own that changes a cluster:
// it creates the objects that a user could write, follows them, and prints them.
package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/actions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/backups"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/check"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restores"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// DiscardLibraryLogs keeps client libraries from writing to stderr. Their errors reach the user as return values.
func DiscardLibraryLogs() {
	log.SetLogger(logr.Discard())
	klog.SetLogger(logr.Discard())
}

// Run runs the plugin, prints its error, and returns the exit code.
func Run(ctx context.Context, env *command.Env, args []string) int {
	root := Root(env) //nolint:contextcheck // commands get the context from ExecuteContextC
	root.SetArgs(command.JoinValues(root, args, env.Now()))
	started := false
	onStart(root, func(cmd *cobra.Command) {
		started = true
		env.Reword = restoreflags.Reword(cmd.Flags())
	})

	cmd, err := root.ExecuteContextC(ctx)
	env.ClearProgress()
	if err == nil {
		return command.ExitOK
	}

	code := command.ExitCode(err)
	interrupted := ctx.Err() != nil
	switch {
	case !started:
		// cobra has refused the flags or arguments. Its errors have no type by which they could be recognized.
		code = command.ExitUsage
	case interrupted && code == command.ExitError:
		code = command.ExitInterrupted
	}

	printError(env, err)
	if code == command.ExitNotFound {
		env.AdviseEtcdElsewhere(ctx, cmd)
	}
	if code == command.ExitUsage {
		env.Notef("See '%s --help'.\n", cmd.CommandPath())
	}
	return code
}

// printError prints the error of a command, unless it has no message or is only the effect of Ctrl-C.
func printError(env *command.Env, err error) {
	message := command.Explain(err)
	if message == "" || errors.Is(err, context.Canceled) {
		return
	}
	env.Notef("%s %s\n", terminal.Red("error:"), terminal.Lines(strings.TrimSpace(message)))
}

// onStart makes each command in a tree call started just before it runs. By then, cobra has accepted the flags and
// arguments.
func onStart(cmd *cobra.Command, started func(*cobra.Command)) {
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			started(cmd)
			return run(cmd, args)
		}
	}
	for _, child := range cmd.Commands() {
		onStart(child, started)
	}
}

// Root returns the tree of commands.
func Root(env *command.Env) *cobra.Command {
	root := &cobra.Command{
		Use:   "cozy-etcd",
		Short: "Inspect, back up, restore and operate the etcds of tenants",
		Long:  "Inspect, back up, restore and operate the etcds of tenants.\n\n" + exitCodesHelp(),
		Example: `  kubectl cozy-etcd status -n tenant-a
  kubectl cozy-etcd status -A`,
		Annotations:       map[string]string{cobra.CommandDisplayNameAnnotation: command.Name},
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	root.SetOut(env.Out)
	root.SetErr(env.Err)
	env.AddFlags(root)

	addGroup(root, "Inspect:", status.Command(env), backups.Command(env), restores.Command(env), check.Command(env))
	addGroup(root, "Back up, restore and operate:", actions.Commands(env)...)
	addGroup(root, "Recover from a disaster:", recovery.Command(env))
	addGroup(root, "Read objects in a Backup or the change log:", objects.Commands(env)...)
	root.AddCommand(completionCommand(env), check.VersionCommand(env))

	command.UseCommonGrammar(root)
	return root
}

// addGroup adds commands that the help lists under a title.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = title
		root.AddCommand(cmd)
	}
}

func exitCodesHelp() string {
	var b strings.Builder
	b.WriteString("Exit codes:")
	for _, c := range command.ExitCodes {
		fmt.Fprintf(&b, "\n  %-4d %s", c.Code, c.Meaning)
		if len(c.Commands) > 0 {
			fmt.Fprintf(&b, " (%s)", strings.Join(c.Commands, ", "))
		}
	}
	return b.String()
}
