package chart

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"helm.sh/helm/v3/pkg/action"
	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/downloader"
)

var update = flag.Bool("update", false, "regenerate Chart.lock after changing the dependencies in Chart.yaml")

// copyChart copies the files of the root chart that Helm would package, because building dependencies moves directories.
func copyChart(t *testing.T) string {
	t.Helper()
	loaded, err := loader.LoadDir(Root())
	require.NoError(t, err)
	dir := t.TempDir()
	for _, file := range loaded.Raw {
		path := filepath.Join(dir, file.Name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, file.Data, 0o600))
	}
	return dir
}

// `helm dependency build` accepts the lock; a stale digest or version fails here.
func TestUmbrellaLockIsCurrent(t *testing.T) {
	dir := copyChart(t)
	manager := &downloader.Manager{
		Out: &bytes.Buffer{}, ChartPath: dir, SkipUpdate: true, RepositoryConfig: filepath.Join(dir, "none"), RepositoryCache: t.TempDir(),
	}
	if *update {
		require.NoError(t, os.RemoveAll(filepath.Join(dir, "Chart.lock")))
		require.NoError(t, manager.Update())
		lock, err := os.ReadFile(filepath.Join(dir, "Chart.lock"))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(Root(), "Chart.lock"), lock, 0o600))
	}
	require.FileExists(t, filepath.Join(dir, "Chart.lock"))
	require.NoError(t, manager.Build(), "run: go test ./tests/chart -run UmbrellaLock -update")
}

// The package contains the charts, but none of the controller's source.
func TestUmbrellaHoldsOnlyCharts(t *testing.T) {
	loaded, err := loader.LoadDir(Root())
	require.NoError(t, err)
	require.NoError(t, action.CheckDependencies(loaded, loaded.Metadata.Dependencies))
	for _, file := range loaded.Raw {
		parts := strings.Split(file.Name, "/")
		switch parts[0] {
		case "Chart.yaml", "Chart.lock", "values.yaml", "values.schema.json", "README.md", "LICENSE", "templates":
		case "charts":
			require.NotEqual(t, "tests", parts[2], file.Name)
		default:
			require.Fail(t, "in the package", file.Name)
		}
	}
	for _, dependency := range loaded.Metadata.Dependencies {
		require.Empty(t, dependency.Repository, "a file:// dependency loads an in-tree chart twice")
	}
}

// The trial chart renders the same tenant objects as the tenant chart.
func TestUmbrellaRendersTheTenantChart(t *testing.T) {
	alone, err := Objects(Request{Values: "replicas: 5\nstorageClass: fast"})
	require.NoError(t, err)
	together, err := Objects(Request{Chart: ".", Values: "etcd: {replicas: 5, storageClass: fast}"})
	require.NoError(t, err)
	for _, object := range alone {
		require.Equal(t, object, find(t, together, object.GetKind(), object.GetName()))
	}
	require.Greater(t, len(together), len(alone), "the controller's objects")

	without, err := Objects(Request{Chart: ".", Values: "install: {controller: false}"})
	require.NoError(t, err)
	require.Len(t, without, len(alone))

	for values, want := range map[string]string{
		"replicas: 5":             "replicas",
		"etcd: {replica: 5}":      "replica",
		"install: {tenant: true}": "tenant",
		"etcd: {replicas: 4}":     "write 3 or 5",
		"etcd: {size: 0}":         "size",
		"install: {etcd: null}":   "etcd",
	} {
		_, err := Render(Request{Chart: ".", Values: values})
		require.ErrorContains(t, err, want, values)
	}
	_, err = Render(Request{Chart: ".", Values: "etcd: {enabled: true, global: {a: 1}}\netcd-controller: {enabled: true}\nglobal: {b: 2}"})
	require.NoError(t, err, "values that a parent chart with its own conditions passes down")
	_, err = Render(Request{Chart: ".", Release: "quick"})
	require.ErrorContains(t, err, `must be installed as "etcd"`)
}

// Null removes a default in the trial chart too.
func TestUmbrellaNulls(t *testing.T) {
	_, err := Render(Request{Chart: ".",
		Values: "etcd: {storageClass: null, affinity: null, quotaBackendBytes: null, resources: {cpu: null}}"})
	require.NoError(t, err)
}

// --reuse-values replaces this chart's defaults with the values of the installed release. Null simulates an older one.
func TestUmbrellaRefusesTheImageOfReusedValues(t *testing.T) {
	pinned := "etcd-controller: {image: {digest: 'sha256:" + strings.Repeat("a", 64) + "'}}\n"
	_, err := Render(Request{Chart: ".", Values: pinned})
	require.NoError(t, err)
	_, err = Render(Request{Chart: ".", Values: pinned + "install: {currentDefaults: null}"})
	require.ErrorContains(t, err, "replace --reuse-values with --reset-then-reuse-values")
	_, err = Render(Request{Chart: ".", Values: pinned + "install: {currentDefaults: null, controller: false}"})
	require.NoError(t, err)
}
