package hack

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestATestBinaryIsLinkedAgainOnlyAfterAChange(t *testing.T) {
	script, err := filepath.Abs("reuse-links.sh")
	require.NoError(t, err)
	module, kept := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(module, "go.mod"), []byte("module sample\n"), 0o600))
	run := func(dir, message string) {
		t.Helper()
		source := "package sample\nimport \"testing\"\nfunc TestLogs(t *testing.T) { t.Log(\"" + message + "\") }\n"
		require.NoError(t, os.WriteFile(filepath.Join(module, "sample_test.go"), []byte(source), 0o600))
		cmd := exec.CommandContext(t.Context(), "go", "test", "-v", "-count=1", "-vet=off", "-toolexec", script+" "+dir)
		cmd.Dir = module
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), message)
	}
	binary := func() os.FileInfo {
		t.Helper()
		files, err := filepath.Glob(filepath.Join(kept, "sample.test", "*"))
		require.NoError(t, err)
		require.Len(t, files, 1)
		info, err := os.Stat(files[0])
		require.NoError(t, err)
		return info
	}

	run(kept, "first version")
	first := binary()
	run(kept, "first version")
	require.Equal(t, first.ModTime(), binary().ModTime(), "it was linked again")
	run(kept, "second version")
	require.NotEqual(t, first.Name(), binary().Name())
	run(filepath.Join(module, "go.mod"), "a directory that cannot be created")
}
