package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	registryserver "github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"helm.sh/helm/v3/pkg/action"
	"helm.sh/helm/v3/pkg/chart"
	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/chartutil"
	helmregistry "helm.sh/helm/v3/pkg/registry"
	"helm.sh/helm/v3/pkg/strvals"
)

// testRegistry is go-containerregistry's registry on loopback. Writes need a password.
type testRegistry struct {
	host   string
	tags   atomic.Int32 // written
	refuse atomic.Bool  // the tag of the tenant chart
}

func startRegistry(t *testing.T) *testRegistry {
	r, handler := &testRegistry{}, registryserver.New(registryserver.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		reads := request.Method == http.MethodGet || request.Method == http.MethodHead
		if _, password, _ := request.BasicAuth(); password != "right-password" && (!reads || request.URL.Path == "/v2/") {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if !reads && strings.Contains(request.URL.Path, "/manifests/") && !strings.Contains(request.URL.Path, "sha256:") {
			if r.refuse.Load() && strings.Contains(request.URL.Path, "/charts/etcd/") {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			r.tags.Add(1)
		}
		handler.ServeHTTP(w, request)
	}))
	t.Cleanup(server.Close)
	r.host = server.Listener.Addr().String()
	r.login(t, "right-password")
	return r
}

// login also hides the developer's credentials from the test.
func (r *testRegistry) login(t *testing.T, password string) {
	dir, auth := t.TempDir(), base64.StdEncoding.EncodeToString([]byte("user:"+password))
	write(t, dir, file{name: "config.json", data: fmt.Appendf(nil, `{"auths": {%q: {"auth": %q}}}`, r.host, auth)})
	t.Setenv("DOCKER_CONFIG", dir)
	t.Setenv("HELM_CONFIG_HOME", dir)
}

func pullChart(t *testing.T, ref string) *chart.Chart {
	client, err := helmregistry.NewClient(helmregistry.ClientOptPlainHTTP())
	require.NoError(t, err)
	pulled, err := client.Pull(ref)
	require.NoError(t, err)
	loaded, err := loader.LoadArchive(bytes.NewReader(pulled.Chart.Data))
	require.NoError(t, err)
	return loaded
}

// images renders a chart with optional values, and returns the controller's images in its objects and hooks.
func images(t *testing.T, releaseName string, c *chart.Chart, set ...string) (found []string) {
	require.NoError(t, action.CheckDependencies(c, c.Metadata.Dependencies))
	install := action.NewInstall(&action.Configuration{Log: func(string, ...any) {}})
	install.ClientOnly, install.DryRun, install.ReleaseName, install.Namespace = true, true, releaseName, "tenant-a"
	install.KubeVersion = &chartutil.KubeVersion{Version: "v1.33.0", Major: "1", Minor: "33"}
	values, err := strvals.ParseString(strings.Join(set, ","))
	require.NoError(t, err)
	rendered, err := install.Run(c, values)
	require.NoError(t, err)
	text := rendered.Manifest
	for _, hook := range rendered.Hooks {
		text += hook.Manifest
	}
	for _, match := range regexp.MustCompile(`(?m)^ +image: "(.*etcd-controller.*)"$`).FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	return found
}

func TestPrintedCommandsInstallThePushedImage(t *testing.T) {
	root, server := newProject(t), startRegistry(t)
	write(t, root, file{name: "tenant.kubeconfig"})
	r := quickRelease(t, root, "push", settings{"REGISTRY": "oci://" + server.host + "/Team/", "VERSION": "v1.2.3-rc.1+vendor.2"})
	require.NoError(t, r.push(t.Context()))

	ref, err := name.NewTag(server.host + "/team/etcd-controller:1.2.3-rc.1_vendor.2")
	require.NoError(t, err)
	index, err := remote.Index(ref, r.remoteOptions(t.Context())...)
	require.NoError(t, err)
	require.NoError(t, validate.Index(index))
	require.Len(t, manifests(t, index), 2)
	for i, want := range []string{"linux/amd64", "linux/arm64"} {
		config, files := contents(t, index, i)
		assert.Equal(t, want, config.Platform().String())
		assert.True(t, bytes.HasSuffix(files[binDir+"/etcd-controller"].data, []byte(want)))
	}
	digest, err := index.Digest()
	require.NoError(t, err)
	image := server.host + "/team/etcd-controller@" + digest.String()

	commands := regexp.MustCompile(`helm install (\S+) oci://(\S+) --plain-http --version (\S+) `).FindAllStringSubmatch(fmt.Sprint(r.out), -1)
	require.Len(t, commands, 3)
	for _, command := range commands {
		c := pullChart(t, command[2]+":"+command[3])
		assert.Equal(t, "1.2.3-rc.1+vendor.2", c.Metadata.Version)
		for _, f := range c.Raw {
			assert.NotRegexp(t, `kubeconfig|tests/`, f.Name)
		}
		if c.Name() == tenantChart {
			assert.Equal(t, c.Values["version"], c.AppVersion())
			assert.Empty(t, images(t, command[1], c))
			continue
		}
		assert.Equal(t, c.Metadata.Version, c.AppVersion())
		assert.Equal(t, []string{image, image, image}, images(t, command[1], c), "the Deployments and the hook of %s", c.Name())
	}
}

func TestPushingAVersionAgain(t *testing.T) {
	root, server := newProject(t), startRegistry(t)
	push := func(s settings) (int32, error) {
		s["REGISTRY"] = server.host
		err := quickRelease(t, root, "push", s).push(t.Context())
		return server.tags.Swap(0), err
	}
	server.refuse.Store(true)
	_, err := push(settings{})
	require.ErrorContains(t, err, "pushing "+server.host+"/charts/etcd:1.2.3")

	server.refuse.Store(false)
	written, err := push(settings{})
	require.NoError(t, err)
	assert.EqualValues(t, 2, written, "the two missing charts")
	written, err = push(settings{})
	require.NoError(t, err)
	assert.Zero(t, written)

	written, err = push(settings{"IMAGE_PLATFORMS": "arm64"})
	require.ErrorContains(t, err, "/etcd-controller:1.2.3 exists with other content")
	assert.Zero(t, written)
	write(t, root, file{name: "charts/etcd/README.md", data: []byte("edited")})
	written, err = push(settings{})
	require.ErrorContains(t, err, "/charts/etcd:1.2.3 exists with other content")
	assert.Zero(t, written)

	_, err = push(settings{"OVERWRITE": "1"})
	require.NoError(t, err)
	assert.Contains(t, pullChart(t, server.host+"/charts/etcd:1.2.3").Files, &chart.File{Name: "README.md", Data: []byte("edited")})
}

func TestPushFailsBeforeBuilding(t *testing.T) {
	server := startRegistry(t)
	push := func(address string) error {
		r := realRelease(t, t.TempDir(), "push", settings{"REGISTRY": address})
		r.root = repository
		r.compile = func(context.Context, program, platform) (binary, error) {
			t.Fatal("the build started")
			return binary{}, nil
		}
		return r.push(t.Context())
	}
	assert.ErrorContains(t, push("https://"+server.host), "selects the protocol", "HTTPS must not fall back to HTTP")
	server.login(t, "wrong-password")
	err := push(server.host)
	require.ErrorContains(t, err, "docker login "+server.host)
	assert.NotContains(t, err.Error(), "wrong-password")
}

func TestImageValuesKeepTheirComments(t *testing.T) {
	const values = "other:\n  digest: a\nimage:\n  # Where.\n  repository: %s\n  digest: %s\n  packagedDigest: %[2]s\nnext:\n  repository: b\n"
	got, err := setImage(fmt.Appendf(nil, values, "old", `""`), "[::1]:5000/c", "sha256:d")
	require.NoError(t, err)
	assert.Equal(t, fmt.Sprintf(values, `"[::1]:5000/c"`, `"sha256:d"`), string(got))
	_, err = setImage([]byte("image:\n  repository: a\n"), "c", "d")
	assert.ErrorContains(t, err, "image.digest")
}
