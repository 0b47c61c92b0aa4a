package replay

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/crash"
)

// runKilledAt runs a command, kills it after the given write, and returns its output. With the zero Point, it is not killed.
func runKilledAt(cmd *exec.Cmd, journal *crash.Journal, at crash.Point) (string, error) {
	var output strings.Builder
	cmd.Stdout = &output
	cmd.Stderr = &output

	// The journal kills from another goroutine, which must not read cmd.Process before Start has set it.
	started := make(chan struct{})
	journal.Arm(at, crash.Kill, func() {
		<-started
		_ = cmd.Process.Kill()
	})
	if err := cmd.Start(); err != nil {
		return "", err
	}
	close(started)

	err := cmd.Wait()
	return output.String(), err
}

// requireKilled fails unless a signal ended the command. Without the kill, the lost response would end it with an error too.
func requireKilled(t *testing.T, err error, output string) {
	t.Helper()
	var exit *exec.ExitError
	require.ErrorAs(t, err, &exit, output)
	require.False(t, exit.Exited(), "the command exited instead of being killed: %s", output)
}
