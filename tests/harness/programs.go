package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Plugin returns the path of the kubectl plugin's binary.
func (p *Platform) Plugin(ctx context.Context) (string, error) {
	return p.program(ctx, "COZY_ETCD_PLUGIN", "kubectl-cozy_etcd")
}

// program returns the binary that an environment variable names. The Makefile sets it, so that all packages share one
// build. Without it, as under a plain "go test", the program is built.
func (p *Platform) program(ctx context.Context, variable, name string) (string, error) {
	if path := os.Getenv(variable); path != "" {
		return path, nil
	}
	path := filepath.Join(p.Dir, name)
	cmd := exec.CommandContext(ctx, "go", "build", clockOverlay, "-ldflags=-w", "-o", path, "./controller/cmd/"+name)
	cmd.Dir = p.Root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", name, err, out)
	}
	return path, nil
}
