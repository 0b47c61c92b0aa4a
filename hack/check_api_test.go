package hack

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnIncompatibleChangeOfAPublicPackageFailsTheCheck(t *testing.T) {
	script, err := filepath.Abs("check-api.sh")
	require.NoError(t, err)
	dir := t.TempDir()
	write := func(name, content string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	shell := func(command string) (string, error) {
		cmd := exec.Command("bash", "-c", command, script)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	write("go.mod", "module example.com/m\n")
	write("backupstrategy/a.go", "package a\ntype Options struct{ Prefix string }\n")
	write("controller/internal/b/b.go", "package b\nfunc Old() {}\n")
	out, err := shell(`CI=true "$0" released`)
	require.Error(t, err, "in CI, a missing release is not skipped")
	require.Contains(t, out, "lacks release released")

	out, err = shell(`CI= "$0" released`)
	require.NoError(t, err, out)
	require.Contains(t, out, "skipped the comparison with release released")

	out, err = shell("git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm a && git tag released")
	require.NoError(t, err, out)
	write("backupstrategy/a.go", "package a\ntype Options struct{ Prefix, Added string }\n")
	write("controller/internal/b/b.go", "package b\nfunc Renamed() {}\n")
	out, err = shell(`"$0" released`)
	require.NoError(t, err, out)

	write("backupstrategy/a.go", "package a\ntype Options struct{ Prefix string; Keep func() }\n")
	out, err = shell(`"$0" released`)
	require.Error(t, err)
	require.Contains(t, out, "Options: old is comparable, new is not")
}
