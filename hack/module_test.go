package hack

import (
	"archive/zip"
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
	modzip "golang.org/x/mod/zip"
)

// trackedFile is a file of the checkout, by its path from the root.
type trackedFile string

func (f trackedFile) Path() string                 { return string(f) }
func (f trackedFile) Lstat() (os.FileInfo, error)  { return os.Lstat(filepath.Join("..", string(f))) }
func (f trackedFile) Open() (io.ReadCloser, error) { return os.Open(filepath.Join("..", string(f))) }

func outputAtRoot(t *testing.T, name string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Stderr = "..", &stderr
	out, err := cmd.Output()
	require.NoError(t, err, stderr.String())
	return string(out)
}

// "go install …@VERSION" builds from the module's zip file, which omits symbolic links and nested modules, and refuses some file names.
func TestThePluginCanBeInstalledFromTheModuleZip(t *testing.T) {
	if _, err := os.Stat("../.git"); err != nil {
		t.Skip("needs a Git checkout")
	}
	content, err := os.ReadFile("../go.mod")
	require.NoError(t, err)
	goMod, err := modfile.Parse("go.mod", content, nil)
	require.NoError(t, err)
	assert.Empty(t, goMod.Replace, "go install refuses a module with replace directives")
	assert.Empty(t, goMod.Exclude, "go install refuses a module with exclude directives")

	var tracked []modzip.File
	for name := range strings.SplitSeq(outputAtRoot(t, "git", "ls-files", "-z"), "\x00") {
		if _, err := trackedFile(name).Lstat(); name != "" && err == nil { // a deletion may not be committed yet
			tracked = append(tracked, trackedFile(name))
		}
	}
	var archive bytes.Buffer
	release := module.Version{Path: goMod.Module.Mod.Path, Version: "v0.1.0"}
	require.NoError(t, modzip.Create(&archive, release, tracked))
	files, err := zip.NewReader(bytes.NewReader(archive.Bytes()), int64(archive.Len()))
	require.NoError(t, err)
	zipped := map[string]bool{}
	for _, f := range files.File {
		zipped[strings.Replace(f.Name, "@"+release.Version, "", 1)] = true
	}

	const sources = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.ImportPath}}/{{.}} {{end}}` +
		`{{range .EmbedFiles}}{{$.ImportPath}}/{{.}} {{end}}{{end}}`
	needed := strings.Fields(outputAtRoot(t, "go", "list", "-deps", "-f", sources, "./controller/cmd/kubectl-cozy_etcd"))
	require.Contains(t, needed, release.Path+"/controller/internal/cli/check/role.yaml", "embedded files must be listed")
	for _, name := range append(needed, release.Path+"/go.sum") {
		assert.True(t, zipped[name], "%s is not in the module's zip file: is it tracked by Git?", name)
	}
}
