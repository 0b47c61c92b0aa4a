package main

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

func TestThePageHasCommandsFlagsAndExitCodes(t *testing.T) {
	page := generate(cli.Root(command.NewEnv(terminal.New(strings.NewReader(""), io.Discard, io.Discard))))
	for _, part := range []string{
		"| [`status`](#status) | Show", "\n## status\n", "```sh\nkubectl cozy-etcd status -n", "| `-o, --output FORMAT` |", "| 130 |",
	} {
		require.Contains(t, page, part)
	}
	require.NotContains(t, page, "| `--kubeconfig", "inherited flags are not repeated")

	for _, once := range []string{"| `--etcd NAME` |", "A source is the name of a Backup", "\n## Sources\n", "\n## Times\n", "\n## Namespaces\n"} {
		require.Equal(t, 1, strings.Count(page, once), once)
	}
	require.Regexp(t, "(?s)\n## ls\n[^#]*\\[sources\\].*\\[Shared flags\\].*`--etcd`.*\n## completion\n", page)
}
