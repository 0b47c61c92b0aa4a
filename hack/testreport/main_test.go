package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const sampleTests = `package sample

import (
	"os"
	"testing"
)

func TestPasses(t *testing.T)     { t.Log("routine output") }
func TestNeedsA(t *testing.T)     { t.Log("before the skip"); t.Skip("needs a cluster") }
func TestNeedsB(t *testing.T)     { t.Run("part", func(t *testing.T) { t.Skip("needs a cluster") }) }
func TestNeedsFiles(t *testing.T) { t.Skip("FILES is not set") }
func TestFails(t *testing.T)      { t.Error("\n\tError Trace:\ta.go:1\n\tError:\twrong result"); t.Log("a long log") }
func TestExits(t *testing.T)      { t.Log("last words"); os.Exit(3) }
`

// The input comes from the real go command.
func TestSummary(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{"go.mod": "module " + module + "sample\n", "sample_test.go": sampleTests} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	run := func(tests string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "go", "test", "-json", "-vet=off", "-run", tests, ".")
		cmd.Dir = dir
		events, _ := cmd.Output()
		var out strings.Builder
		err := summarize(strings.NewReader(string(events)), &out)
		return out.String(), err
	}

	out, err := run("Passes|Needs")
	require.NoError(t, err)
	require.NotContains(t, out, "routine output")
	require.Contains(t, out, "s  sample TestPasses\n")
	require.True(t, strings.HasSuffix(out, "\nSkipped: TestNeedsFiles in sample (FILES is not set); 2 tests in sample (needs a cluster)\n"), out)

	out, err = run("Fails|Exits")
	require.ErrorContains(t, err, "tests failed")
	require.Contains(t, out, "wrong result")
	require.Contains(t, out, "last words")
	require.Contains(t, out, "TestFails: Error Trace: a.go:1 Error: wrong result\nFailed: sample TestFails, sample\nSkipped: nothing\n")

	_, err = run("Misspelt")
	require.ErrorContains(t, err, "no test ran")

	require.NoError(t, os.WriteFile(filepath.Join(dir, "sample_test.go"), []byte(sampleTests+"var _ = missing\n"), 0o600))
	out, err = run("Passes")
	require.ErrorContains(t, err, "tests failed")
	require.Contains(t, out, "undefined: missing")
}
