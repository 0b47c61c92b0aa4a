package artifact

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	toolPrefix   = "etcdutl-"
	serverPrefix = "etcd-"
	// childMemory is the GOMEMLIMIT of the child process.
	childMemory = "160MiB"
	// childGrace limits the wait for a child's output to close, after the child has exited or was killed.
	childGrace = 5 * time.Second
	// outputLimit is how many bytes from the end of a child's output an error includes.
	outputLimit = 2048
	// noPatch is above every real patch version, so no release meets it as a minimum.
	noPatch = 1 << 30
	// anyPatch is the minimum that every release meets.
	anyPatch = 0
)

// minBumpPatch is the first patch release of each minor version whose etcdutl can bump revisions. Later minor versions
// have no entry, because all of their releases can.
var minBumpPatch = map[string]int{"3.4": noPatch, "3.5": 10}

// Tools is a directory with binaries named etcdutl-<version>, at least one for each minor version that can be restored.
type Tools struct{ Dir string }

// Etcdutl returns the path of the newest etcdutl of a minor version such as "3.6".
func (t Tools) Etcdutl(minor string) (string, error) {
	return t.newestBinary(toolPrefix, minor, minBumpPatch[minor])
}

// Minors returns the minor versions of etcd that have an etcdutl, and so can be restored.
func (t Tools) Minors() []string {
	names, _ := filepath.Glob(filepath.Join(t.Dir, toolPrefix+"*")) // A malformed directory has no tools.
	var minors []string
	for _, name := range names {
		minor := database.MinorOf(strings.TrimPrefix(filepath.Base(name), toolPrefix))
		if _, err := t.Etcdutl(minor); err == nil && !slices.Contains(minors, minor) {
			minors = append(minors, minor)
		}
	}
	return minors
}

// newestBinary returns the binary with the highest patch version that is at least minPatch.
func (t Tools) newestBinary(prefix, minor string, minPatch int) (string, error) {
	names, err := filepath.Glob(filepath.Join(t.Dir, prefix+"*")) // sorted
	if err != nil {
		return "", err
	}

	best := ""
	bestPatch := -1
	var available []string
	for _, name := range names {
		version := strings.TrimPrefix(filepath.Base(name), prefix)
		patch, ok := patchOf(version)
		if !ok || !isExecutable(name) {
			continue
		}
		available = append(available, version)

		suitable := database.MinorOf(version) == minor && patch >= minPatch
		if suitable && patch > bestPatch {
			best = name
			bestPatch = patch
		}
	}
	if best == "" {
		return "", fault.Terminalf(backupsv1alpha1.ReasonToolMissing,
			"no suitable %s for etcd %q in %s; available versions: %s",
			strings.TrimSuffix(prefix, "-"), minor, t.Dir, strings.Join(available, ", "))
	}
	return best, nil
}

func isExecutable(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	return info.Mode()&0o111 != 0
}

// patchOf returns Z of X.Y.Z.
func patchOf(version string) (int, bool) {
	parts := strings.Split(version, ".")
	if len(parts) != 3 || database.MinorOf(version) == "" {
		return 0, false
	}

	patch, err := strconv.Atoi(parts[2])
	return patch, err == nil
}

// runTool executes a tool in a directory. The child is killed when ctx ends or this process dies. An error includes the
// end of its output.
func runTool(ctx context.Context, dir, path string, args ...string) error {
	// On Linux, the kernel kills the child when the thread that started it ends (Pdeathsig). The lock keeps that thread
	// alive.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	out := &OutputTail{Limit: outputLimit}
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir = dir
	cmd.Stdout = out
	cmd.Stderr = out
	cmd.WaitDelay = childGrace
	cmd.Env = []string{"HOME=" + dir, "PATH=", "GOMEMLIMIT=" + childMemory, "GOGC=50"}
	cmd.SysProcAttr = ChildAttributes()

	err := cmd.Run()
	var exit *exec.ExitError
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%s: %w", filepath.Base(path), ctx.Err())
	case errors.As(err, &exit):
		return fault.Terminalf(backupsv1alpha1.ReasonPrepareFailed, "%s %s: %s: %s",
			filepath.Base(path), args[0], exit, out)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonPrepareFailed, "%s cannot be run: %w", filepath.Base(path), err)
}

// OutputTail keeps the end of a child's output. It can be read while the child runs.
type OutputTail struct {
	Limit int // in bytes

	mu   sync.Mutex
	data []byte
}

// Write implements io.Writer.
func (t *OutputTail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data = append(t.data, b...)
	if extra := len(t.data) - t.Limit; extra > 0 {
		t.data = append(t.data[:0], t.data[extra:]...)
	}
	return len(b), nil
}

// String returns the end of the output as one line of valid UTF-8.
func (t *OutputTail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	oneLine := bytes.ReplaceAll(bytes.TrimSpace(t.data), []byte("\n"), []byte(" | "))
	return strings.ToValidUTF8(string(oneLine), "")
}

// Etcd returns the path of the newest etcd server of a minor version such as "3.6".
func (t Tools) Etcd(minor string) (string, error) {
	return t.newestBinary(serverPrefix, minor, anyPatch)
}

// Unpack restores a verified snapshot without changing its revision. It creates the data directory in the workspace,
// under the given name. The member gets etcdutl's default name and URLs.
func Unpack(ctx context.Context, w *scratch.Workspace, f File, tools Tools, minor, name string) error {
	tool, err := tools.Etcdutl(minor)
	if err != nil {
		return err
	}
	return runTool(ctx, w.Dir, tool, "snapshot", "restore", f.Path, "--skip-hash-check", "--data-dir", w.Path(name))
}
