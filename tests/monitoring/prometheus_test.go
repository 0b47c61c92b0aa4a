package monitoring

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/api"
	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/env/ports"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// scrapeConfig is a job of Prometheus' configuration. Its targets are static, because the environment's Pods have no addresses.
type scrapeConfig struct {
	Job         string   `json:"job_name"`
	HonorLabels bool     `json:"honor_labels"`
	Targets     []target `json:"static_configs"`
}

type target struct {
	Addresses []string          `json:"targets"`
	Labels    map[string]string `json:"labels"`
}

type endpoint struct {
	Port        string
	HonorLabels bool
	Relabelings []struct{ TargetLabel, Replacement string }
}

// job returns the label job of the targets behind a Service.
func (e endpoint) job(service string) string {
	for _, r := range e.Relabelings {
		if r.TargetLabel == "job" {
			return r.Replacement
		}
	}
	return service
}

// controllerScrape is the job that the Prometheus operator makes of the chart's ServiceMonitor.
func controllerScrape(t *testing.T, c *harness.Controller) scrapeConfig {
	t.Helper()
	objects := controllerChart(t, harness.SystemNamespace)
	endpoints := specOf[struct{ Endpoints []endpoint }](t, objects["ServiceMonitor"]).Endpoints
	require.Len(t, endpoints, 1)
	require.Len(t, objects["Service"], 1)
	service := objects["Service"][0].GetName()
	return scrapeConfig{Job: endpoints[0].job(service), HonorLabels: endpoints[0].HonorLabels, Targets: []target{{
		Addresses: []string{strings.TrimPrefix(c.Metrics, "http://")},
		Labels: map[string]string{
			"namespace": harness.SystemNamespace, "service": service, "pod": "etcd-controller-0", "endpoint": endpoints[0].Port,
		},
	}}}
}

// memberScrape is the job that the VictoriaMetrics operator makes of the chart's VMPodScrape.
func memberScrape(t *testing.T, tenant *harness.Tenant) scrapeConfig {
	t.Helper()
	scrapes := tenantChart(t, tenant.Namespace)["VMPodScrape"]
	spec := specOf[struct {
		Selector            metav1.LabelSelector
		PodMetricsEndpoints []endpoint
	}](t, scrapes)
	require.Len(t, spec.PodMetricsEndpoints, 1)
	job := scrapeConfig{Job: tenant.Namespace + "/" + scrapes[0].GetName(), HonorLabels: spec.PodMetricsEndpoints[0].HonorLabels}
	pods := &corev1.PodList{}
	require.NoError(t, tenant.Client.List(t.Context(), pods, client.InNamespace(tenant.Namespace),
		client.MatchingLabels(spec.Selector.MatchLabels)))
	require.NotEmpty(t, pods.Items, "the VMPodScrape selects no Pod")
	for _, pod := range pods.Items {
		container := pod.Spec.Containers[0]
		require.True(t, slices.ContainsFunc(container.Ports, func(p corev1.ContainerPort) bool {
			return p.Name == spec.PodMetricsEndpoints[0].Port
		}), "Pod %s lacks the VMPodScrape's port", pod.Name)
		address, known := tenant.Operator.MetricsAddress(pod.Namespace, pod.Name)
		require.True(t, known, pod.Name)
		job.Targets = append(job.Targets, target{
			Addresses: []string{address}, Labels: map[string]string{"namespace": pod.Namespace, "pod": pod.Name, "container": container.Name},
		})
	}
	return job
}

// startPrometheus runs Prometheus with the controller's alert rules until the test ends.
func startPrometheus(t *testing.T, binary string, jobs ...scrapeConfig) promv1.API {
	t.Helper()
	dir := t.TempDir()
	rules := specOf[any](t, controllerChart(t, harness.SystemNamespace)["PrometheusRule"])
	config := writeYAML(t, filepath.Join(dir, "prometheus.yaml"), map[string]any{
		"global":         map[string]string{"scrape_interval": "3s", "evaluation_interval": "3s"},
		"rule_files":     []string{writeYAML(t, filepath.Join(dir, "rules.yaml"), rules)},
		"scrape_configs": jobs,
	})
	address, err := ports.Address()
	require.NoError(t, err)
	server, err := process.Start(t.Context(), process.Spec{
		Name: "prometheus", Path: binary, Dir: dir, Args: []string{"--config.file=" + config, "--web.listen-address=" + address},
		Ready: process.AnswersOK(http.DefaultClient, "http://"+address+"/-/ready"),
	})
	require.NoError(t, err)
	t.Cleanup(func() { server.Stop(10 * time.Second) })
	c, err := api.NewClient(api.Config{Address: "http://" + address})
	require.NoError(t, err)
	return promv1.NewAPI(c)
}
