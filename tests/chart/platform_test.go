package chart

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// cozystack lists the kinds that a Cozystack cluster serves.
var cozystack = []string{
	"v1/Secret", "cert-manager.io/v1/Certificate", "etcd-operator.cozystack.io/v1alpha2/EtcdCluster", "kamaji.clastix.io/v1alpha1/DataStore",
	"cozystack.io/v1alpha1/WorkloadMonitor", "operator.victoriametrics.com/v1beta1/VMPodScrape", "monitoring.coreos.com/v1/PrometheusRule",
	"autoscaling.k8s.io/v1/VerticalPodAutoscaler", "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy",
}

// Each object can be disabled separately. Values of an older release render none.
func TestPlatformObjectsCanBeDisabled(t *testing.T) {
	plain, err := Objects(Request{})
	require.NoError(t, err)
	for values, more := range map[string]int{
		"":                                        5,
		"platform: {workloadMonitor: false}":      4,
		"platform: {dashboard: false}":            3,
		"platform: {alerts: false}":               4,
		"platform: {scrape: false}":               3,
		"platform: {verticalPodAutoscaler: true}": 6,
		"platform: null":                          0,
		"platform: {scrape: null}":                3,
	} {
		objects, err := Objects(Request{Values: values, Kinds: cozystack})
		require.NoError(t, err, values)
		require.Len(t, objects, len(plain)+more, values)
	}
}

// Each runbook_url points to a section of the runbook.
func TestEachAlertIsInTheRunbook(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(Root(), "docs/reference/alerts.md"))
	require.NoError(t, err)
	objects, err := Objects(Request{Kinds: cozystack})
	require.NoError(t, err)
	groups, _, err := unstructured.NestedSlice(find(t, objects, "PrometheusRule", "etcd-rules").Object, "spec", "groups")
	require.NoError(t, err)
	rules := groups[0].(map[string]any)["rules"].([]any)
	_, runbooks, _ := strings.Cut(string(page), "\n## etcd members\n")
	runbooks, _, _ = strings.Cut(runbooks, "\n## ")
	require.Equal(t, strings.Count(runbooks, "\n### "), len(rules), "no alert without a section, no section without an alert")
	for _, rule := range rules {
		name := rule.(map[string]any)["alert"].(string)
		require.Contains(t, runbooks, "\n### "+name+"\n")
		link := rule.(map[string]any)["annotations"].(map[string]any)["runbook_url"].(string)
		require.True(t, strings.HasSuffix(link, "/docs/reference/alerts.md#"+strings.ToLower(name)), link)
	}
}

// helm-controller uninstalls a release whose chart name changes, which deletes the data on Cozystack.
func TestChartNameMatchesCozystack(t *testing.T) {
	rendered, err := Render(Request{})
	require.NoError(t, err)
	require.Equal(t, "etcd", rendered.Chart.Metadata.Name)
}
