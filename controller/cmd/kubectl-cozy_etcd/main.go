// Command kubectl-cozy_etcd is the kubectl plugin "cozy-etcd". kubectl maps the underscore in the file name to a dash.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	_ "k8s.io/client-go/plugin/pkg/client/auth/oidc" // kubeconfigs that kubectl accepts

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), endingSignals()...)
	context.AfterFunc(ctx, stop) // a second Ctrl-C ends the process
	env := command.NewEnv(terminal.New(os.Stdin, os.Stdout, os.Stderr))
	cli.DiscardLibraryLogs()
	os.Exit(cli.Run(ctx, env, os.Args[1:]))
}

// endingSignals let a command clean up, as by removing an unfinished file with Secrets. A closed terminal sends SIGHUP.
// Handling that signal under nohup would end a command that is meant to continue.
func endingSignals() []os.Signal {
	if signal.Ignored(syscall.SIGHUP) {
		return []os.Signal{os.Interrupt, syscall.SIGTERM}
	}
	return []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP}
}
