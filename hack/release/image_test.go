package main

import (
	"crypto/x509"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
)

// unpack writes the regular files of an archive to a new directory.
func unpack(t *testing.T, files map[string]file) string {
	dir := t.TempDir()
	for name, f := range files {
		if !strings.HasSuffix(name, "/") {
			write(t, dir, f)
		}
	}
	return dir
}

// openArchive returns the only entry of an OCI archive, and the index that it names.
func openArchive(t *testing.T, data []byte) (v1.Descriptor, v1.ImageIndex) {
	top, err := layout.ImageIndexFromPath(unpack(t, untar(t, data)))
	require.NoError(t, err)
	entries := manifests(t, top)
	require.Len(t, entries, 1, "podman load reads one image")
	index, err := top.ImageIndex(entries[0].Digest)
	require.NoError(t, err)
	require.NoError(t, validate.Index(index))
	return entries[0], index
}

func manifests(t *testing.T, index v1.ImageIndex) []v1.Descriptor {
	manifest, err := index.IndexManifest()
	require.NoError(t, err)
	return manifest.Manifests
}

// contents returns the configuration and the files of the i-th image.
func contents(t *testing.T, index v1.ImageIndex, i int) (*v1.ConfigFile, map[string]file) {
	image, err := index.Image(manifests(t, index)[i].Digest)
	require.NoError(t, err)
	config, err := image.ConfigFile()
	require.NoError(t, err)
	layers, err := image.Layers()
	require.NoError(t, err)
	files := map[string]file{}
	for _, layer := range layers {
		reader, err := layer.Compressed()
		require.NoError(t, err)
		data, err := io.ReadAll(reader)
		require.NoError(t, err)
		require.NoError(t, reader.Close())
		maps.Copy(files, untar(t, data))
	}
	return config, files
}

func TestImage(t *testing.T) {
	root := newProject(t)
	r := realRelease(t, root, "image", nil)
	require.NoError(t, r.image(t.Context()))
	archive := distFile(t, root, imageArchive)
	entry, index := openArchive(t, archive)
	config, files := contents(t, index, 0)

	t.Run("has a name and this machine's platform", func(t *testing.T) {
		assert.Equal(t, "ghcr.io/cozy-etcd/etcd-controller:1.2.3", entry.Annotations["io.containerd.image.name"])
		assert.Contains(t, fmt.Sprint(r.out), entry.Digest.String())
		require.Len(t, manifests(t, index), 1)
		assert.Equal(t, "linux/"+runtime.GOARCH, manifests(t, index)[0].Platform.String())
		assert.Equal(t, commitTime, config.Created.UTC())
		assert.Equal(t, "1.2.3", config.Config.Labels["org.opencontainers.image.version"])
		assert.Regexp(t, "^[0-9a-f]{40,}$", config.Config.Labels["org.opencontainers.image.revision"])
	})

	t.Run("runs as the chart's user", func(t *testing.T) {
		assert.Equal(t, "65532:65532", config.Config.User)
		assert.Contains(t, string(files["etc/passwd"].data), ":65532:65532:")
		assert.EqualValues(t, 0o1777, files["tmp/"].mode)
		for name, f := range files {
			if strings.HasSuffix(name, "/") || strings.HasPrefix(name, binDir) {
				assert.EqualValues(t, 0o5, f.mode&0o5, name)
			}
		}
		dir := unpack(t, files)
		for path, want := range map[string]string{config.Config.Entrypoint[0]: "v1.2.3", binDir + "/etcdutl-3.7.1": "etcdutl v3.7.1"} {
			out, err := exec.CommandContext(t.Context(), filepath.Join(dir, path)).CombinedOutput()
			require.NoError(t, err)
			assert.Equal(t, want, string(out))
		}
	})

	t.Run("has root certificates and licenses", func(t *testing.T) {
		roots := files["etc/ssl/certs/ca-certificates.crt"].data
		assert.True(t, x509.NewCertPool().AppendCertsFromPEM(roots))
		assert.Greater(t, strings.Count(string(roots), "BEGIN CERTIFICATE"), 50)
		for name, text := range map[string]string{
			"etcd-controller/" + ourModule: "Apache License",
			"etcd-controller/" + library:   "MIT License",
			"etcd-controller/go":           "The Go Authors",
			"etcd-3.5.30/" + etcdServer:    "license of etcd",
		} {
			assert.Contains(t, string(files[licenseDir+"/"+name+"/LICENSE"].data), text, name)
		}
	})

	t.Run("is the same from another directory, umask and environment", func(t *testing.T) {
		defer syscall.Umask(syscall.Umask(0o077))
		for name, value := range map[string]string{"TZ": "Asia/Tokyo", "GOFLAGS": "-tags=other", "GOAMD64": "v2", "CGO_ENABLED": "1"} {
			t.Setenv(name, value)
		}
		other := newProject(t)
		require.NoError(t, realRelease(t, other, "image", nil).image(t.Context()))
		assert.Equal(t, checksum(archive), checksum(distFile(t, other, imageArchive)))
	})
}

func TestControllerFindsThePinnedToolsOfEachMinorVersion(t *testing.T) {
	programs, err := (&release{root: repository}).imagePrograms()
	require.NoError(t, err)
	tools := artifact.Tools{Dir: t.TempDir()}
	for _, p := range programs {
		write(t, tools.Dir, file{name: p.name, mode: 0o755})
	}
	for _, minor := range []string{"3.5", "3.6", "3.7"} {
		_, err := tools.Etcdutl(minor)
		assert.NoError(t, err)
		_, err = tools.Etcd(minor)
		assert.NoError(t, err)
	}
}

func TestTheImageIsBuiltWithOneToolchain(t *testing.T) {
	find := func(pattern string, path ...string) string {
		data, err := os.ReadFile(filepath.Join(repository, filepath.Join(path...)))
		require.NoError(t, err)
		match := regexp.MustCompile(pattern).FindSubmatch(data)
		require.NotNil(t, match, "%v lacks %s", path, pattern)
		return string(match[1])
	}
	const directive = `(?m)^toolchain go(\S+)$`
	toolchain := find(directive, "go.mod")
	for _, module := range etcdModules {
		assert.Equal(t, toolchain, find(directive, module, "go.mod"), module)
	}
}

func TestOtherBuildsAgreeWithTheRelease(t *testing.T) {
	read := func(name string) string {
		data, err := os.ReadFile(filepath.Join(repository, name))
		require.NoError(t, err)
		return string(data)
	}
	assert.Contains(t, read("Makefile"), versionSymbol+"=")
	assert.Contains(t, read("charts/etcd-controller/values.yaml"), "repository: "+defaultRegistry+"/"+controllerName+"\n")
}

func TestCompilerGetsTheTargetPlatform(t *testing.T) {
	out, err := output(t.Context(), ".", buildEnv(platform{"darwin", "arm64"}), "go", "env", "GOOS", "GOARCH")
	require.NoError(t, err)
	assert.Equal(t, "darwin\narm64\n", string(out))
}

func TestLicensesOfLinkedPackages(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, file{name: "m/NOTICE"}, file{name: "m/license.go"}, file{name: "m/used/vendored/COPYING.txt"},
		file{name: "m/unused/LICENSE"}, file{name: "m/used/a.go"}, file{name: "LICENSE"})
	listed := func(pkg string) []byte {
		return fmt.Appendf(nil, `{"Dir": "/go/src/fmt"} {"Dir": %q, "Module": {"Path": "example.com/m", "Dir": %q}}`, dir+pkg, dir+"/m")
	}
	_, err := collectLicenses(listed("/m/used"))
	require.ErrorContains(t, err, "module example.com/m has no license file")

	write(t, dir, file{name: "m/LICENSE-MIT"})
	files, err := collectLicenses(listed("/m/used/vendored"))
	require.NoError(t, err)
	var names []string
	for _, f := range files {
		names = append(names, f.name)
	}
	assert.ElementsMatch(t,
		[]string{"go/LICENSE", "example.com/m/LICENSE-MIT", "example.com/m/NOTICE", "example.com/m/used/vendored/COPYING.txt"}, names)
}

// Otherwise a new dependency without a license would be noticed only when a tag is published.
func TestOurProgramsLinkOnlyLicensedModules(t *testing.T) {
	packages, err := output(t.Context(), repository, nil, "go", "list", "-deps", "-json=Dir,Module", "./controller/cmd/...")
	require.NoError(t, err)
	files, err := collectLicenses(packages)
	require.NoError(t, err)
	assert.Greater(t, len(files), 50)
}
