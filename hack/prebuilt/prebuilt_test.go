package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// site is a fake release server on loopback. It serves files by path and records the requests.
type site struct {
	*httptest.Server
	files    map[string]string
	mu       sync.Mutex
	requests []string
}

func newSite(t *testing.T) *site {
	s := &site{files: map[string]string{}}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.requests = append(s.requests, r.URL.Path)
		content, ok := s.files[r.URL.Path]
		if !ok {
			http.NotFound(w, r)
			return
		}
		_, _ = w.Write([]byte(content))
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *site) sites() sites {
	return sites{kubernetes: s.URL + "/release", etcd: s.URL + "/download", arch: "amd64"}
}

func sum(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }

func (s *site) publishKube(arch, name, version string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := fmt.Sprintf("/release/%s/bin/linux/%s/%s", version, arch, name)
	s.files[path], s.files[path+".sha256"] = "the published "+name, sum("the published "+name)
}

func (s *site) publishEtcd(t *testing.T, arch, version string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := fmt.Sprintf("etcd-%s-linux-%s", version, arch)
	var archive bytes.Buffer
	zipped := gzip.NewWriter(&archive)
	files := tar.NewWriter(zipped)
	for _, file := range []string{"README.md", "etcd", "etcdctl", "etcdutl"} {
		content := "the published " + file + " " + version
		require.NoError(t, files.WriteHeader(&tar.Header{Name: name + "/" + file, Mode: 0o644, Size: int64(len(content))}))
		_, err := files.Write([]byte(content))
		require.NoError(t, err)
	}
	require.NoError(t, files.Close())
	require.NoError(t, zipped.Close())
	s.files["/download/"+version+"/"+name+".tar.gz"] = archive.String()
	s.files["/download/"+version+"/SHA256SUMS"] = sum("other") + "  etcd-" + version + "-darwin-" + arch + ".zip\n" + sum(archive.String()) +
		"  " + name + ".tar.gz\n"
}

func TestEachReleaseIsDownloadedOnce(t *testing.T) {
	s, bin := newSite(t), t.TempDir()
	s.publishKube("amd64", "kube-apiserver", "v1.2.3")
	s.publishEtcd(t, "amd64", "v3.6.1")
	require.NoError(t, run(t.Context(), s.sites(), []string{
		"etcd@v3.6.1=" + bin + "/etcd-3.6.1", "kube-apiserver@v1.2.3=" + bin + "/kube-apiserver", "etcdutl@v3.6.1=" + bin + "/etcdutl-3.6.1",
	}))
	for file, want := range map[string]string{
		"etcd-3.6.1": "etcd v3.6.1", "etcdutl-3.6.1": "etcdutl v3.6.1", "kube-apiserver": "kube-apiserver",
	} {
		content, err := os.ReadFile(filepath.Join(bin, file))
		require.NoError(t, err)
		require.Equal(t, "the published "+want, string(content))
		info, err := os.Stat(filepath.Join(bin, file))
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o755), info.Mode(), file)
	}
	entries, err := os.ReadDir(bin)
	require.NoError(t, err)
	require.Len(t, entries, 3, "and nothing else")
	require.Len(t, s.requests, 4, "each release once, each with its checksums: %v", s.requests)
}

func TestFailedDownloadLeavesNoFiles(t *testing.T) {
	const apiserver = "/release/v1.2.3/bin/linux/amd64/kube-apiserver"
	const etcd = "/download/v3.6.1/etcd-v3.6.1-linux-amd64.tar.gz"
	for name, c := range map[string]struct {
		tamper func(*site)
		what   string
		want   []string
	}{
		"changed binary": {
			func(s *site) { s.files[apiserver] += "!" },
			"kube-apiserver@v1.2.3", []string{apiserver + " has the checksum", "the file was discarded"},
		},
		"changed archive": {func(s *site) { s.files[etcd] += "!" }, "etcd@v3.6.1", []string{etcd + " has the checksum"}},
		"not published": {
			func(s *site) { delete(s.files, apiserver) },
			"kube-apiserver@v1.2.3", []string{apiserver + ": 404", "KUBERNETES_RELEASES", "unset PREBUILT"},
		},
		"login page": {
			func(s *site) { s.files[apiserver+".sha256"] = "<html>Log in" },
			"kube-apiserver@v1.2.3", []string{"no sha256 checksum of kube-apiserver"},
		},
		"no such version": {func(*site) {}, "etcdutl@v3.6.9", []string{"/download/v3.6.9/SHA256SUMS: 404", "ETCD_RELEASES"}},
		"no site":         {func(s *site) { s.Close() }, "etcd@v3.6.1", []string{"connection refused", "HTTPS_PROXY", "ETCD_RELEASES"}},
		"not in archive":  {func(*site) {}, "etcd-gone@v3.6.1", []string{etcd + " does not contain etcd-gone"}},
	} {
		t.Run(name, func(t *testing.T) {
			s, bin := newSite(t), t.TempDir()
			s.publishKube("amd64", "kube-apiserver", "v1.2.3")
			s.publishEtcd(t, "amd64", "v3.6.1")
			c.tamper(s)
			err := run(t.Context(), s.sites(), []string{c.what + "=" + bin + "/tool"})
			for _, part := range c.want {
				require.ErrorContains(t, err, part)
			}
			requireEmpty(t, bin)
		})
	}
}

func requireEmpty(t *testing.T, folder string) {
	entries, err := os.ReadDir(folder)
	require.NoError(t, err)
	require.Empty(t, entries)
}

func TestInterruptedOrIdleDownloadLeavesNoFiles(t *testing.T) {
	started := make(chan struct{}, 2)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".sha256") {
			_, _ = w.Write([]byte(sum("whole")))
			return
		}
		_, _ = w.Write([]byte("who"))
		_ = http.NewResponseController(w).Flush()
		started <- struct{}{}
		<-r.Context().Done()
	}))
	defer s.Close()
	bin := t.TempDir()
	args := []string{"kube-apiserver@v1.2.3=" + bin + "/kube-apiserver"}

	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-started; cancel() }()
	require.ErrorContains(t, run(ctx, sites{kubernetes: s.URL}, args), "interrupted")
	requireEmpty(t, bin)

	defer func(fallback time.Duration) { idleTimeout = fallback }(idleTimeout)
	idleTimeout = 100 * time.Millisecond
	require.ErrorContains(t, run(t.Context(), sites{kubernetes: s.URL}, args), "no data received for 100ms")
	requireEmpty(t, bin)
}

// Runs build-tools.sh with this command. The versions come from the go.mod files, and a second run has nothing to do.
func TestPrebuiltToolsUsePinnedVersions(t *testing.T) {
	s, bin := newSite(t), t.TempDir()
	kube, etcds := pinned(t, "kube", "k8s.io/kubernetes"), map[string]string{}
	for _, module := range []string{"etcd3611", "etcd36", "etcd35"} {
		etcds[module] = pinned(t, module, "go.etcd.io/etcd/server/v3")
		s.publishEtcd(t, runtime.GOARCH, etcds[module])
	}
	s.publishKube(runtime.GOARCH, "kube-apiserver", kube)
	s.publishKube(runtime.GOARCH, "kube-controller-manager", kube)
	tools := func() string {
		script := exec.CommandContext(t.Context(), "../build-tools.sh", "etcd", "kube")
		script.Env = append(os.Environ(), "BIN="+bin, "PREBUILT=1", "KUBEBUILDER_ASSETS=", "KUBERNETES_RELEASES="+s.URL+"/release/",
			"ETCD_RELEASES="+s.URL+"/download")
		out, err := script.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	require.NotContains(t, tools(), "building")
	wanted := []string{"kube-apiserver", "kube-controller-manager", "etcdctl"}
	for _, version := range etcds {
		wanted = append(wanted, "etcd-"+strings.TrimPrefix(version, "v"), "etcdutl-"+strings.TrimPrefix(version, "v"))
	}
	for _, name := range wanted {
		require.FileExists(t, filepath.Join(bin, name))
	}
	require.Empty(t, tools(), "all tools are up to date")
}

func pinned(t *testing.T, module, path string) string {
	version, err := exec.CommandContext(t.Context(), "go", "list", "-C", "../tools/"+module, "-m", "-f", "{{.Version}}", path).Output()
	require.NoError(t, err)
	return strings.TrimSpace(string(version))
}
