package chart

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// dashboard returns both objects of the tenant dashboard, with the GrafanaDashboard's spec apart from the JSON that they share.
func dashboard(t *testing.T, values string) (configMap, grafana *unstructured.Unstructured, spec map[string]any) {
	t.Helper()
	objects, err := controller(Request{Release: "etcd-controller", Namespace: "platform", Values: values})
	require.NoError(t, err)
	configMap = find(t, objects, "ConfigMap", "etcd-controller-tenant")
	grafana = find(t, objects, "GrafanaDashboard", "etcd-controller-tenant")
	spec = grafana.Object["spec"].(map[string]any)
	require.Contains(t, spec["json"], `"uid": "cozy-etcd-tenant"`)
	require.JSONEq(t, spec["json"].(string), configMap.Object["data"].(map[string]any)["cozy-etcd-tenant.json"].(string))
	delete(spec, "json")
	return configMap, grafana, spec
}

func TestDashboardsSuitTheSidecarAndCozystack(t *testing.T) {
	configMap, grafana, spec := dashboard(t, `dashboards: {configMaps: true, grafanaOperator: "yes"}`)
	require.Equal(t, "1", configMap.GetLabels()["grafana_dashboard"])
	require.Equal(t, "platform", grafana.GetNamespace())
	require.Equal(t, map[string]any{
		"instanceSelector": map[string]any{"matchLabels": map[string]any{"dashboards": "grafana"}},
		"folder":           "cozy-etcd", "allowCrossNamespaceImport": true,
	}, spec)
}

func TestDashboardsForOneGrafana(t *testing.T) {
	configMap, grafana, spec := dashboard(t, `
dashboards: {configMaps: true, grafanaOperator: true, namespace: tenant-root, folder: "",
  labels: {board: 1}, instanceSelector: {ops: true}}`)
	require.Equal(t, "1", configMap.GetLabels()["board"])
	require.NotContains(t, configMap.GetLabels(), "grafana_dashboard")
	require.Equal(t, []string{"tenant-root", "tenant-root"}, []string{configMap.GetNamespace(), grafana.GetNamespace()})
	require.Equal(t, map[string]any{
		"instanceSelector": map[string]any{"matchLabels": map[string]any{"ops": "true"}}, "allowCrossNamespaceImport": false,
	}, spec)
}

func TestDashboardsAreOptional(t *testing.T) {
	for _, values := range []string{"", "dashboards: null", `dashboards: {configMaps: "false", grafanaOperator: null}`} {
		objects, err := controller(Request{Values: values})
		require.NoError(t, err, values)
		for _, o := range objects {
			require.NotContains(t, []string{"ConfigMap", "GrafanaDashboard"}, o.GetKind(), values)
		}
	}
}
