package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"os/exec"
	"strings"
	"time"

	"github.com/creack/pty"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const (
	// promptEnd ends the plugin's prompts.
	promptEnd      = "to continue: "
	commandTimeout = 3 * time.Minute
)

// kubectl runs the plugin in a tenant's namespace, and shows its output as it appears. It confirms a prompt.
func (d *demo) kubectl(ctx context.Context, tenant *harness.Tenant, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	args = append(args, "-n", tenant.Namespace)
	answer := tenant.Namespace + "/" + cmp.Or(tenant.Application, harness.ReleaseName)
	line := "kubectl cozy-etcd " + strings.Join(args, " ")
	fmt.Fprintf(d.report.out, "\n$ %s\n", line)

	cmd := exec.CommandContext(ctx, d.plugin, args...)
	cmd.Env = []string{"KUBECONFIG=" + d.env.Kubeconfig, "HOME=" + d.env.Dir, "NO_COLOR=1"}
	cmd.Stdin = strings.NewReader(answer + "\n")
	// The plugin prints its summary only on a terminal.
	terminal, err := pty.StartWithAttrs(cmd, &pty.Winsize{Rows: 40, Cols: 160}, nil)
	if err != nil {
		return "", fmt.Errorf("%s: %w", line, err)
	}
	defer func() { _ = terminal.Close() }()

	var shown strings.Builder
	copyScreen(io.MultiWriter(d.report.out, &shown), terminal, answer)
	fmt.Fprintln(d.report.out)
	if err := cmd.Wait(); err != nil {
		return "", fmt.Errorf("%s: %w", line, err)
	}
	return shown.String(), nil
}

// copyScreen copies the lines that stay on a terminal, with the answer after each prompt. It ignores read errors,
// because Linux reports the program's exit as one.
func copyScreen(out io.Writer, terminal io.Reader, answer string) {
	lines := bufio.NewScanner(terminal)
	lines.Buffer(nil, math.MaxInt) // A line includes all progress that it has overwritten.
	for lines.Scan() {
		line := lines.Text()
		afterProgress := line[strings.LastIndex(line, "\r")+1:]
		fmt.Fprintln(out, strings.Replace(afterProgress, promptEnd, promptEnd+answer, 1))
	}
}
