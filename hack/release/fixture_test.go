package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	repository = "../.."
	ourModule  = "github.com/cozy-etcd/cozy-etcd"
	// library is a small dependency of the product, so it is in the module cache.
	library = "github.com/x448/float16"
)

var commitTime = time.Date(2024, time.March, 4, 5, 6, 7, 0, time.UTC)

// newProject returns a Git checkout with the real charts and version package, and tiny fakes of the programs.
func newProject(t *testing.T) string {
	const versionPackage = "controller/internal/runtime/version"
	files, err := readFiles(repository, "charts/etcd", "charts/etcd-controller", "Chart.yaml", "values.yaml", "values.schema.json",
		"templates", "LICENSE", "go.sum", "examples/cozystack/package.yaml", versionPackage+"/version.go")
	require.NoError(t, err)
	add := func(name, text string) { files = append(files, file{name: name, data: []byte(text)}) }
	goMod, err := os.ReadFile(filepath.Join(repository, "go.mod"))
	require.NoError(t, err)
	add("go.mod", "module "+ourModule+"\ngo 1.27.0\nrequire "+string(regexp.MustCompile(library+` v\S+`).Find(goMod)))
	for _, name := range []string{controllerName, pluginBinary} {
		add("controller/cmd/"+name+"/main.go",
			`package main; import (_ "`+library+`"; "`+ourModule+"/"+versionPackage+`"); func main() { print(version.String()) }`)
	}
	for i, dir := range etcdModules {
		version := []string{"v3.5.30", "v3.6.2", "v3.7.1"}[i]
		module := "module tools\ngo 1.27.0\n"
		for _, p := range []program{{name: "etcd", pkg: etcdServer}, {name: "etcdutl", pkg: etcdutl}} {
			name, pkg := p.name, p.pkg
			module += "require " + pkg + " " + version + "\nreplace " + pkg + " => ./" + name + "\n"
			add(dir+"/"+name+"/go.mod", "module "+pkg+"\ngo 1.27.0\n")
			add(dir+"/"+name+"/main.go", `package main; func main() { print("`+name+" "+version+`") }`)
			add(dir+"/"+name+"/LICENSE", "license of "+name)
		}
		add(dir+"/go.mod", module)
	}
	root := t.TempDir()
	write(t, root, files...)
	date := commitTime.Format(time.RFC3339)
	env := []string{"GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1", "GIT_AUTHOR_DATE=" + date, "GIT_COMMITTER_DATE=" + date}
	_, err = output(t.Context(), root, env, "sh", "-c",
		"git init -q && git add -A && git -c user.name=test -c user.email=test@example.com -c gc.auto=0 commit -qm first")
	require.NoError(t, err)
	return root
}

func write(t *testing.T, root string, files ...file) {
	for _, f := range files {
		path := filepath.Join(root, f.name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o777))
		require.NoError(t, os.WriteFile(path, f.data, 0o666|os.FileMode(f.mode)))
	}
}

type settings map[string]string

func (s settings) get(name string) string {
	if value, ok := s[name]; ok || name != "VERSION" {
		return value
	}
	return "v1.2.3"
}

// realRelease runs the real compiler, and its output is in r.out.
func realRelease(t *testing.T, root, command string, s settings) *release {
	r, err := newRelease(t.Context(), root, command, s.get)
	require.NoError(t, err)
	r.out, r.log = &bytes.Buffer{}, io.Discard
	return r
}

var compiled = map[program]binary{}

// quickRelease fakes cross-compilation, which would build the standard library for each platform: it compiles a program once, for this
// machine, and appends the target's name.
func quickRelease(t *testing.T, root, command string, s settings) *release {
	r := realRelease(t, root, command, s)
	compile := r.compile
	r.compile = func(ctx context.Context, p program, target platform) (b binary, err error) {
		b, ok := compiled[p]
		if !ok {
			if b, err = compile(ctx, p, platform{"linux", runtime.GOARCH}); err != nil {
				return b, err
			}
			compiled[p] = b
		}
		b.data = append(bytes.Clone(b.data[:4096]), target.String()...)
		return b, nil
	}
	return r
}

// untar returns the entries of a tar, compressed or not, and checks that they have nothing of this machine.
func untar(t *testing.T, data []byte) map[string]file {
	var source io.Reader = bytes.NewReader(data)
	if unzipped, err := gzip.NewReader(bytes.NewReader(data)); err == nil {
		source = unzipped
	}
	files := map[string]file{}
	for reader := tar.NewReader(source); ; {
		header, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		require.NoError(t, err)
		require.Equal(t, []any{0, 0, "", epoch}, []any{header.Uid, header.Gid, header.Uname, header.ModTime.UTC()}, header.Name)
		require.NotContains(t, files, header.Name)
		content, err := io.ReadAll(reader)
		require.NoError(t, err)
		files[header.Name] = file{name: header.Name, mode: header.Mode, data: content}
	}
}

func distFile(t *testing.T, root, name string) []byte {
	data, err := os.ReadFile(filepath.Join(root, "dist", name))
	require.NoError(t, err)
	return data
}
