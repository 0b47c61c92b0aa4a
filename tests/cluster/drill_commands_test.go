package cluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
)

// recoverTenant brings back a deleted Tenant, and returns the last command's output. The command asks if a store has the
// deletion of a control plane, or if it cannot read the end of the log.
func (d *drill) recoverTenant(namespace string) string {
	d.t.Helper()
	purposes := []string{`recover .* without its newer data, and bring back`, `bring back`, `recover .* without its newer data`}
	output, err := d.streamForLast(d.fullRecovery("-n", namespace))
	for range purposes {
		isOffered := func(purpose string) bool { return regexp.MustCompile(`(?m)^To ` + purpose).MatchString(output) }
		if i := slices.IndexFunc(purposes, isOffered); err != nil && i >= 0 {
			output, err = d.streamForLast(d.advised(output, purposes[i]))
		}
	}
	require.NoError(d.t, err)
	return output
}

// fullRecovery returns the command of the guides. It names the class, because a test cluster has several.
func (d *drill) fullRecovery(flags ...string) *exec.Cmd {
	return d.command(append(flags, "--full", "--yes", "--timeout="+patience.String(), "--class="+d.class())...)
}

func (d *drill) mustStream(cmd *exec.Cmd) string {
	d.t.Helper()
	output, err := d.streamForLast(cmd)
	require.NoError(d.t, err)
	return output
}

// streamForLast asks for the last control planes, if the deletions of earlier steps have left predecessors.
func (d *drill) streamForLast(cmd *exec.Cmd) (string, error) {
	output, err := d.stream(cmd, neverInterrupt)
	if strings.Contains(output, "To get the last") {
		return d.stream(d.advised(output, "get the last"), neverInterrupt)
	}
	return output, err
}

// runAdvice runs the command that the output gives for a purpose, as it is printed.
func (d *drill) runAdvice(output, purpose string) string {
	d.t.Helper()
	return d.mustStream(d.advised(output, purpose))
}

// advised returns the printed command whose purpose begins with a regular expression.
func (d *drill) advised(output, purpose string) *exec.Cmd {
	d.t.Helper()
	output = regexp.MustCompile(`\\\n *`).ReplaceAllString(output, "")
	match := regexp.MustCompile(`To ` + purpose + `.*, run:\n +(.+)`).FindStringSubmatch(output)
	require.NotNil(d.t, match, "the output has no command to %s", purpose)
	cmd := exec.CommandContext(d.t.Context(), "sh", "-c", match[1])
	cmd.Env = append(os.Environ(),
		"KUBECONFIG="+d.plugin.kubeconfig, "PATH="+filepath.Dir(d.plugin.binary)+":"+os.Getenv("PATH"))
	return cmd
}
