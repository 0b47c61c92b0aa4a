package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// offline returns an Env whose client cannot be created.
func offline(out *strings.Builder) *command.Env {
	env := command.NewEnv(terminal.New(strings.NewReader(""), out, out))
	env.Client = func() (client.WithWatch, error) { return nil, errors.New("offline\x1b[2J") }
	return env
}

func TestExitCodesAndMessages(t *testing.T) {
	for _, c := range []struct {
		args, output string
		code         int
	}{
		{"", "kubectl cozy-etcd [command]", command.ExitOK},
		{"status --help", "kubectl cozy-etcd status [flags]", command.ExitOK},
		{"version --client -o JSON", `"plugin": "v`, command.ExitOK},
		{"__complete status -o j", "json\n", command.ExitOK},
		{"statsu", "Did you mean this?\n\tstatus", command.ExitUsage},
		{"status -o wide", "use json or yaml\nSee 'kubectl cozy-etcd status --help'.", command.ExitUsage},
		{"status extra", "extra", command.ExitUsage},
		{"status -A --etcd x", "all-namespaces", command.ExitUsage},
		{"status", `error: offline\x1b[2J`, command.ExitError},
	} {
		var out strings.Builder
		require.Equal(t, c.code, Run(t.Context(), offline(&out), strings.Fields(c.args)), "%s: %s", c.args, &out)
		require.Contains(t, out.String(), c.output, c.args)
	}
}

func TestEveryCommandHasAnExample(t *testing.T) {
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		require.NotEmpty(t, cmd.Short, cmd.CommandPath())
		require.Contains(t, cmd.Example, cmd.CommandPath())
		for _, child := range cmd.Commands() {
			visit(child)
		}
	}
	visit(Root(offline(&strings.Builder{})))
}
