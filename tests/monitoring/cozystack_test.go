package monitoring

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/tests/chart"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

var resultLabels = regexp.MustCompile(`^max by \(([\w, ]*)\)`)

// Alerta identifies an alert by its name and exported_instance. Two alerts that differ in another label would close each other.
func TestEachAlertIsASeparateOneInAlerta(t *testing.T) {
	for _, objects := range ruleFiles(t) {
		for _, r := range rulesOf(t, objects) {
			resource := r.Labels["exported_instance"]
			assert.NotEmpty(t, resource, r.Alert)
			assert.Contains(t, resource, r.Labels["namespace"], r.Alert)
			labels := resultLabels.FindStringSubmatch(r.Expr)
			require.NotNil(t, labels, "%s does not name the labels of its result", r.Alert)
			for label := range strings.FieldsSeq(strings.ReplaceAll(labels[1], ",", " ")) {
				assert.Contains(t, resource, "{{ $labels."+label+" }}", r.Alert)
			}
		}
	}
}

// Cozystack's etcd rules select job=~".*etcd.*". Without a relabeling, the job is the name of the Service.
func TestCozystacksEtcdRulesMatchNeitherControllerNorWriter(t *testing.T) {
	monitors := render(t, chart.Request{
		Chart: "charts/etcd-controller", Release: "etcd-controller", Values: "serviceMonitor: {enabled: true}",
	})["ServiceMonitor"]
	require.Len(t, monitors, 2)
	for _, monitor := range monitors {
		for _, e := range specOf[struct{ Endpoints []endpoint }](t, []*unstructured.Unstructured{monitor}).Endpoints {
			assert.NotContains(t, e.job(monitor.GetName()), "etcd")
		}
	}
}

func TestTheCozystackPackageInstallsMonitoring(t *testing.T) {
	objects, err := harness.Example(chart.Root(), "cozystack", "package.yaml")
	require.NoError(t, err)
	source := specOf[struct {
		Variants []struct{ DependsOn []string }
	}](t, objects[1:2])
	pkg := specOf[struct {
		Components map[string]struct{ Values any }
	}](t, objects[2:3])
	values, err := yaml.Marshal(pkg.Components["etcd-controller"].Values)
	require.NoError(t, err)

	installed := render(t, chart.Request{Chart: "charts/etcd-controller", Release: "etcd-controller", Values: string(values)})
	for kind, packageWithCRD := range map[string]string{
		"ServiceMonitor":   "cozystack.prometheus-operator-crds",
		"PrometheusRule":   "cozystack.prometheus-operator-crds",
		"GrafanaDashboard": "cozystack.grafana-operator",
	} {
		assert.NotEmpty(t, installed[kind], kind)
		assert.Contains(t, source.Variants[0].DependsOn, packageWithCRD)
	}
}
