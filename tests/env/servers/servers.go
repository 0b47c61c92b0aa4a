// Package servers finds the servers that `make tools` builds, and skips the tests that cannot run without them.
// `make test-e2e` runs each package whose tests depend on this one.
package servers

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// requiredVariable is set by make. A test then fails if a server is missing, so that the gate cannot pass by skipping.
const requiredVariable = "COZY_ETCD_REQUIRE_SERVERS"

// Dir returns the directory of the servers: $COZY_ETCD_BIN, or bin in the repository.
func Dir() string {
	if dir := os.Getenv("COZY_ETCD_BIN"); dir != "" {
		return dir
	}
	return filepath.Join(Root(), "bin")
}

// Root returns the root of the repository in which the tests were compiled.
func Root() string {
	_, file, _, _ := runtime.Caller(0)
	return filepath.Join(filepath.Dir(file), "..", "..", "..")
}

// Need skips the test in short mode, or if the servers are not built.
func Need(t testing.TB) {
	t.Helper()
	if reason := skipReason(testing.Short()); reason != "" {
		t.Skip(reason)
	}
}

// SkipPackage is Need for a TestMain. It reports whether to skip all tests, and prints why.
func SkipPackage() bool {
	flag.Parse()
	reason := skipReason(testing.Short())
	if reason != "" {
		fmt.Fprintln(os.Stderr, "skipped:", reason)
	}
	return reason != ""
}

func skipReason(short bool) string {
	switch {
	case short:
		return "needs servers: run make test-e2e"
	case os.Getenv(requiredVariable) == "" && !built():
		return "needs servers: run make tools"
	}
	return ""
}

// built looks for the last server that `make tools` builds, and for one that `make demo` does not build.
func built() bool {
	for _, pattern := range []string{"versitygw", "etcd-3.5.*"} {
		if found, _ := filepath.Glob(filepath.Join(Dir(), pattern)); len(found) == 0 {
			return false
		}
	}
	return true
}
