// Package monitoring tests the charts' alert rules with promtool, and their dashboards with a real Prometheus that scrapes the local
// environment. Tests that need these tools run only if PROMETHEUS_BIN names their directory, as `make test-monitoring` does.
package monitoring

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/tests/chart"
)

// tool returns the path of prometheus or promtool. A relative PROMETHEUS_BIN starts at the repository's root.
func tool(t *testing.T, name string) string {
	t.Helper()
	dir := os.Getenv("PROMETHEUS_BIN")
	if dir == "" {
		t.Skip("needs Prometheus: run make test-monitoring")
	}
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(chart.Root(), dir)
	}
	return filepath.Join(dir, name)
}

// controllerChart renders the controller's chart with all monitoring objects, and returns the objects by kind.
func controllerChart(t *testing.T, namespace string) map[string][]*unstructured.Unstructured {
	t.Helper()
	return render(t, chart.Request{Chart: "charts/etcd-controller", Release: "etcd-controller", Namespace: namespace, Values: `
crds: {install: false, ops: false}
changeLogWriter: {enabled: false} # no alert or dashboard reads its metrics
serviceMonitor: {enabled: true}
prometheusRule: {enabled: true}
dashboards: {grafanaOperator: true}
`})
}

// tenantChart renders the tenant's chart as on Cozystack, and returns the objects by kind.
func tenantChart(t *testing.T, namespace string) map[string][]*unstructured.Unstructured {
	t.Helper()
	return render(t, chart.Request{
		Namespace: namespace, Kinds: []string{"operator.victoriametrics.com/v1beta1/VMPodScrape", "monitoring.coreos.com/v1/PrometheusRule"},
	})
}

func render(t *testing.T, r chart.Request) map[string][]*unstructured.Unstructured {
	t.Helper()
	objects, err := chart.Objects(r)
	require.NoError(t, err)
	byKind := map[string][]*unstructured.Unstructured{}
	for _, o := range objects {
		byKind[o.GetKind()] = append(byKind[o.GetKind()], o)
	}
	return byKind
}

// specOf decodes the spec of the only object in a list.
func specOf[T any](t *testing.T, objects []*unstructured.Unstructured) (spec T) {
	t.Helper()
	require.Len(t, objects, 1)
	raw, err := yaml.Marshal(objects[0].Object["spec"])
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(raw, &spec))
	return spec
}

func writeYAML(t *testing.T, path string, value any) string {
	t.Helper()
	raw, err := yaml.Marshal(value)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, raw, 0o600))
	return path
}
