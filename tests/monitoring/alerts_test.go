package monitoring

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

// ruleFiles returns the PrometheusRules of both charts, by the file names that the unit tests use.
func ruleFiles(t *testing.T) map[string][]*unstructured.Unstructured {
	t.Helper()
	return map[string][]*unstructured.Unstructured{
		"etcd-controller.yaml": controllerChart(t, "platform")["PrometheusRule"],
		"etcd.yaml":            tenantChart(t, "tenant-a")["PrometheusRule"],
	}
}

func unitTests(t *testing.T, dir string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*_test.yaml"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	return files
}

func TestAlertRules(t *testing.T) {
	promtool, dir := tool(t, "promtool"), t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata")))
	run := func(t *testing.T, args ...string) {
		out, err := exec.CommandContext(t.Context(), promtool, args...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	for name, rule := range ruleFiles(t) {
		run(t, "check", "rules", "--lint-fatal", writeYAML(t, filepath.Join(dir, name), specOf[any](t, rule)))
	}
	for _, file := range unitTests(t, dir) {
		t.Run(filepath.Base(file), func(t *testing.T) { run(t, "test", "rules", file) })
	}
}

func TestEachAlertIsTestedFiringAndNotFiring(t *testing.T) {
	var alerts []string
	for _, rule := range ruleFiles(t) {
		for _, group := range specOf[struct {
			Groups []struct{ Rules []struct{ Alert string } }
		}](t, rule).Groups {
			for _, r := range group.Rules {
				alerts = append(alerts, r.Alert)
			}
		}
	}
	tested := map[bool]map[string]bool{true: {}, false: {}} // by whether the alert is expected
	for _, file := range unitTests(t, "testdata") {
		var content struct {
			Tests []struct {
				Checks []struct {
					Alert    string `json:"alertname"`
					Expected []any  `json:"exp_alerts"`
				} `json:"alert_rule_test"`
			}
		}
		raw, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, yaml.Unmarshal(raw, &content))
		for _, test := range content.Tests {
			for _, check := range test.Checks {
				tested[len(check.Expected) > 0][check.Alert] = true
			}
		}
	}
	require.NotEmpty(t, alerts)
	assert.ElementsMatch(t, alerts, slices.Collect(maps.Keys(tested[true])), "each alert needs a test in which it fires")
	assert.ElementsMatch(t, alerts, slices.Collect(maps.Keys(tested[false])), "each alert needs a test in which it does not fire")
}
