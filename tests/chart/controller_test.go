package chart

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"
)

const noCRDs = "crds: {install: false, ops: false}\n"

func controller(r Request) ([]*unstructured.Unstructured, error) {
	r.Chart = "charts/etcd-controller"
	r.Values = noCRDs + r.Values
	return Objects(r)
}

// deployment renders the controller's Deployment and decodes it as strictly as the API server does.
func deployment(t *testing.T, values string) *appsv1.Deployment {
	t.Helper()
	objects, err := controller(Request{Release: "etcd-controller", Values: values})
	require.NoError(t, err, values)
	d := &appsv1.Deployment{}
	object := find(t, objects, "Deployment", "etcd-controller")
	require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(object.Object, d, true), values)
	return d
}

// Covers names that YAML would parse as numbers or booleans, and the longest name that Helm allows.
func TestControllerNames(t *testing.T) {
	for _, name := range []string{
		"etcd-controller", "123", "1e3", "true", "null", "off", strings.Repeat("a", 53), strings.Repeat("a", 39) + "-bbbbbbb",
	} {
		objects, err := controller(Request{Release: name, Namespace: "456"})
		require.NoError(t, err, name)
		require.NotEmpty(t, objects)
		for _, o := range objects {
			labels, _, err := unstructured.NestedStringMap(o.Object, "metadata", "labels")
			require.NoError(t, err, o.GetKind())
			require.Equal(t, name, labels["app.kubernetes.io/instance"])
			if o.GetKind() != "ValidatingAdmissionPolicy" && o.GetKind() != "ValidatingAdmissionPolicyBinding" {
				require.Empty(t, validation.IsDNS1123Label(o.GetName()), o.GetName())
			}
			if namespace, found, err := unstructured.NestedString(o.Object, "metadata", "namespace"); found || err != nil {
				require.NoError(t, err)
				require.Equal(t, "456", namespace)
			}
		}
	}
}

// Flux appends a digest to the chart version, and branch builds have long versions. The label must stay within 63 characters, and a new
// chart version must not restart Pods.
func TestChartVersions(t *testing.T) {
	pod := deployment(t, "").Spec.Template
	for _, version := range []string{
		"0.1.0+4fda46fd8c4e", "0.1.0-dev.20261217+a4303ff0f6fb560ea032f9981c6bd7c7f146d083.1",
		"0.1.0-" + strings.Repeat("a", 40) + ".b", "0.1.0-" + strings.Repeat("a", 51) + ".b",
	} {
		for _, dir := range []string{"charts/etcd", "charts/etcd-controller"} {
			objects, err := Objects(Request{Chart: dir, Release: strings.TrimPrefix(dir, "charts/"), Version: version})
			require.NoError(t, err)
			for _, object := range objects {
				require.Empty(t, validation.IsValidLabelValue(object.GetLabels()["helm.sh/chart"]), object.GetName())
				if object.GetKind() == "Deployment" && object.GetName() == "etcd-controller" {
					d := &appsv1.Deployment{}
					require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, d))
					require.Equal(t, pod, d.Spec.Template)
				}
			}
		}
	}
}

// The Pod meets the "restricted" Pod Security Standard.
func TestControllerIsRestricted(t *testing.T) {
	d := deployment(t, "")
	pod := d.Spec.Template.Spec
	container := d.Spec.Template.Spec.Containers[0]
	require.True(t, *pod.SecurityContext.RunAsNonRoot)
	require.NotZero(t, *pod.SecurityContext.RunAsUser)
	require.Equal(t, corev1.SeccompProfileTypeRuntimeDefault, pod.SecurityContext.SeccompProfile.Type)
	require.False(t, *container.SecurityContext.AllowPrivilegeEscalation)
	require.True(t, *container.SecurityContext.ReadOnlyRootFilesystem)
	require.Equal(t, []corev1.Capability{"ALL"}, container.SecurityContext.Capabilities.Drop)
	require.Empty(t, container.SecurityContext.Capabilities.Add)
	require.NotNil(t, pod.Volumes[0].EmptyDir)
	require.Equal(t, "8Gi", pod.Volumes[0].EmptyDir.SizeLimit.String())
	require.EqualValues(t, 2, *d.Spec.Replicas)
}

// Covers common ways to write values: unquoted, as numbers, with an image digest, and with a custom scratch volume.
func TestControllerValues(t *testing.T) {
	d := deployment(t, `
image: {repository: "registry.example.org:5000/a/b", digest: "sha256:`+strings.Repeat("a", 64)+`"}
podLabels: {policy.cozystack.io/allow-to-apiserver: true}
nodeSelector: {dedicated: true, rack: 5}
scratch: {sizeLimit: 8589934592}
priorityClassName: system-cluster-critical
resources: null
controller:
  operatorDeployment: cozy-etcd-operator/etcd-operator
  extraArgs: [--queue-limit=2h, --zap-log-level=debug]
`)
	pod := d.Spec.Template.Spec
	require.Equal(t, "registry.example.org:5000/a/b@sha256:"+strings.Repeat("a", 64), pod.Containers[0].Image)
	require.Equal(t, "true", d.Spec.Template.Labels["policy.cozystack.io/allow-to-apiserver"])
	require.Equal(t, map[string]string{"dedicated": "true", "rack": "5"}, pod.NodeSelector)
	require.EqualValues(t, 8<<30, pod.Volumes[0].EmptyDir.SizeLimit.Value())
	require.Equal(t, []string{
		"--plans=true", "--backup-deadline=45m", "--operator-deployment=cozy-etcd-operator/etcd-operator",
		"--mend-certificates=true", "--max-changing-clusters=5",
		"--stock-driver-namespace=cozy-backup-controller", "--scratch-dir=/scratch", "--scratch-limit=8589934592", "--worker-max-jobs=8",
		"--worker-max-memory=4Gi", "--worker-small-snapshot-size=32Mi", "--queue-limit=2h", "--zap-log-level=debug",
	}, pod.Containers[0].Args)

	d = deployment(t, `
image: {repository: "localhost:5000/my_org/a--b.c"}
nodeSelector: {a: null}
imagePullSecrets: [{name: registry}]
controller: {backupDeadline: 1h30m0s}
resources: {requests: {memory: 0}, limits: {memory: 128849018880m}}
podLabels: {number: 10737418240, none: null, empty: ""}
podAnnotations: {prometheus.io/scrape: true, prometheus.io/port: 8080, half: 0.5}
tolerations: [{key: a, operator: Equal, value: "true", effect: NoExecute, tolerationSeconds: 60}]
`)
	require.Equal(t, "localhost:5000/my_org/a--b.c:0.1.0", d.Spec.Template.Spec.Containers[0].Image)
	require.Equal(t, []corev1.LocalObjectReference{{Name: "registry"}}, d.Spec.Template.Spec.ImagePullSecrets,
		"set on the Pod, so that Pods that could not pull are replaced")
	require.Contains(t, d.Spec.Template.Spec.Containers[0].Args, "--backup-deadline=1h30m0s")
	require.Equal(t, "128849018880m", d.Spec.Template.Spec.Containers[0].Resources.Limits.Memory().String(),
		"how the API server writes 0.12Gi")
	require.Empty(t, d.Spec.Template.Spec.NodeSelector)
	require.Equal(t, "10737418240", d.Spec.Template.Labels["number"])
	require.Contains(t, d.Spec.Template.Labels, "empty")
	require.NotContains(t, d.Spec.Template.Labels, "none")
	require.Equal(t, map[string]string{"prometheus.io/scrape": "true", "prometheus.io/port": "8080", "half": "0.5"},
		d.Spec.Template.Annotations)
	require.EqualValues(t, 60, *d.Spec.Template.Spec.Tolerations[0].TolerationSeconds)

	d = deployment(t, `scratch: {volume: {ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: `+
		`{requests: {storage: 20Gi}}}}}}}`)
	require.Nil(t, d.Spec.Template.Spec.Volumes[0].EmptyDir)
	require.NotNil(t, d.Spec.Template.Spec.Volumes[0].Ephemeral)
}

// The ServiceMonitor selects the Service, and the PodDisruptionBudget the Pods. Both are disabled by default and for values of an older
// release.
func TestControllerServiceMonitorAndDisruptionBudget(t *testing.T) {
	objects, err := controller(Request{Values: "serviceMonitor: {enabled: true, labels: {release: prometheus, " +
		"app.kubernetes.io/instance: monitoring}}\npodDisruptionBudget: {enabled: true}"})
	require.NoError(t, err)
	monitor := find(t, objects, "ServiceMonitor", "etcd-etcd-controller")
	service := find(t, objects, "Service", "etcd-etcd-controller-metrics")
	require.Equal(t, "prometheus", monitor.GetLabels()["release"])
	require.Equal(t, "monitoring", monitor.GetLabels()["app.kubernetes.io/instance"])
	require.Subset(t, service.GetLabels(), selectorOf(t, monitor))
	require.NotContains(t, selectorOf(t, monitor), "app.kubernetes.io/instance", "Argo CD overwrites this label on the Service")
	endpoints, _, err := unstructured.NestedSlice(monitor.Object, "spec", "endpoints")
	require.NoError(t, err)
	require.Len(t, endpoints, 1)
	require.Subset(t, endpoints[0], map[string]any{"port": "metrics", "honorLabels": true}, "the namespace label must name the tenant")
	budget := find(t, objects, "PodDisruptionBudget", "etcd-etcd-controller")
	policy, _, err := unstructured.NestedString(budget.Object, "spec", "unhealthyPodEvictionPolicy")
	require.NoError(t, err)
	require.Equal(t, "AlwaysAllow", policy, "unready Pods must not block a drain")
	require.Equal(t, selectorOf(t, find(t, objects, "Deployment", "etcd-etcd-controller")), selectorOf(t, budget))
	for _, values := range []string{
		"", "serviceMonitor: null\npodDisruptionBudget: null", "serviceMonitor: {enabled: null}", "podDisruptionBudget: {enabled: false}",
	} {
		objects, err = controller(Request{Values: values})
		require.NoError(t, err, values)
		for _, o := range objects {
			require.NotContains(t, []string{"ServiceMonitor", "PodDisruptionBudget"}, o.GetKind(), values)
		}
	}
}

func TestControllerAlerts(t *testing.T) {
	objects, err := controller(Request{Values: "prometheusRule: {enabled: true, labels: {release: prometheus}}"})
	require.NoError(t, err)
	rule := find(t, objects, "PrometheusRule", "etcd-etcd-controller")
	require.Equal(t, "prometheus", rule.GetLabels()["release"])
	groups, _, err := unstructured.NestedSlice(rule.Object, "spec", "groups")
	require.NoError(t, err)
	require.Len(t, groups, 1)
	alerts := map[string]string{}
	for _, r := range groups[0].(map[string]any)["rules"].([]any) {
		alert := r.(map[string]any)
		alerts[alert["alert"].(string)], _ = alert["expr"].(string)
	}
	require.Contains(t, alerts["EtcdBackupDamaged"], "cozy_etcd_backups_damaged > 0")
	for name, expr := range alerts {
		require.NotRegexp(t, `cozy_etcd_\w+_total`, expr, "%s reads a counter, which a restart resets", name)
	}
}

func selectorOf(t *testing.T, object *unstructured.Unstructured) map[string]string {
	t.Helper()
	selector, found, err := unstructured.NestedStringMap(object.Object, "spec", "selector", "matchLabels")
	require.NoError(t, err)
	require.True(t, found)
	return selector
}

// Errors name the field and its value.
func TestControllerRejectsInvalidValues(t *testing.T) {
	for values, want := range map[string]string{
		"replica: 3": "replica",
		"extraEnv: [{name: GOMEMLIMIT, value: 1GiB}]":     "set resources.limits.memory",
		"extraEnv: {HTTPS_PROXY: x}":                      "/extraEnv",
		"extraVolumes: [{name: scratch}]":                 "set scratch.volume",
		"extraVolumeMounts: [{name: ca, mountPath: /ca}]": `there is no volume "ca"`,
		"replicas: \"6\"":                                 "/replicas",
		"replicas: -1":                                    "/replicas",
		"image: {tag: 1.10}":                              "/image/tag",
		"image: {tag: \"sha256:abc\"}":                    "sha256:abc",
		"image: {digest: abc}":                            "'abc'",
		"image: {repository: null}":                       "repository",
		"image: {repository: \"a:\"}":                     `image.repository: "a:"`,
		"image: {repository: \"ghcr.io/a/b:1.2\"}":        "write a tag into image.tag",
		"image: {repository: \"ghcr.io/a/b@sha256:0\"}":   "a digest into image.digest",
		"image: {repository: \"https://ghcr.io/a\"}":      "leave out https://",
		"image: {repository: ghcr.io/A/b}":                `"ghcr.io/A/b" is not REGISTRY/NAME in lower case`,
		"image: {repository: ghcr.io/a//b}":               "image.repository",
		"image: {repository: \"\"}":                       "/image/repository",
		"resources: {limits: {memory: 512MB}}":            "'512MB'",
		"resources: {limits: {cpu: null}}":                "/resources/limits/cpu",
		"resources: {limits: {memory: 512m}}":             "resources.limits.memory: 512m is a number of bytes",
		"resources: {requests: {memory: 128}}":            "resources.requests.memory: 128 is a number of bytes",
		"resources: {requests: {cpu: -1}}":                "got -1",
		"scratch: {volume: {name: x, emptyDir: {}}}":      "scratch.volume: ",
		"nodeSelector: {a: {b: c}}":                       "/nodeSelector/a",
		"podLabels: {a: x y}":                             "'x y'",
		"podAnnotations: {a: [b]}":                        "/podAnnotations/a",
		"tolerations: [{key: a, value: true}]":            "/tolerations/0/value",
		"tolerations: [null]":                             "/tolerations/0",
		"tolerations: [{Key: a}]":                         "'Key'",
		"backupClass: {enabled: true}":                    "backupClass.strategy is empty",
		"priorityClassName: Bad_Name":                     "'Bad_Name'",
		"serviceMonitor: {enabled: maybe}":                "/serviceMonitor/enabled",
		"affinity: {nodeAffinity: {required: {}}}":        "'required'",
		"scratch: {sizeLimit: 8gb}":                       "'8gb'",
		"scratch: {sizeLimit: null}":                      "sizeLimit",
		"scratch: {sizeLimit: 8000m}":                     "scratch.sizeLimit: 8000m is a number of bytes",
		"scratch: {sizeLimit: 8}": "scratch.sizeLimit: 8 is a number of bytes, which is too small for a snapshot; " +
			"write for example 8Gi",
		"affinity: {podAntiAfinity: {}}":                  "podAntiAfinity",
		"resources: {limit: {}}":                          "'limit'",
		"controller: null":                                "controller",
		"controller: {plans: null}":                       "plans",
		"controller: {backupDeadline: 45}":                "/controller/backupDeadline",
		"controller: {backupDeadline: 30s}":               `controller.backupDeadline: "30s" is not a duration of at least one minute`,
		"controller: {operatorDeployment: etcd-operator}": "'etcd-operator'",
		"controller: {maxChangingClusters: -1}":           "/controller/maxChangingClusters",
		"controller: {extraArgs: --leader-elect=false}":   "/controller/extraArgs",
		"controller: {extraArgs: [--leader-elect=false]}": "controller.extraArgs: --leader-elect is set by the chart",
		"controller: {extraArgs: [-scratch-limit=1Gi]}":   "set scratch.sizeLimit",
		"controller: {extraArgs: [debug]}":                "'debug'",
		"podLabels: {app.kubernetes.io/name: other}":      "podLabels: app.kubernetes.io/name is set by the chart",
		"imagePullSecrets: [pull]":                        "/imagePullSecrets/0",
		"crds: {install: maybe}":                          "/crds/install",
	} {
		_, err := controller(Request{Values: values})
		if strings.HasPrefix(values, "crds") {
			_, err = Render(Request{Chart: "charts/etcd-controller", Values: values})
		}
		require.ErrorContains(t, err, want, values)
	}
	_, err := controller(Request{Kinds: []string{"v1/Secret"}})
	require.ErrorContains(t, err, "does not serve admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy")
}

// Each flag of the binary can be set, through either a dedicated value or extraArgs.
func TestControllerFlags(t *testing.T) {
	source, err := os.ReadFile(filepath.Join(Root(), "controller/cmd/etcd-controller/options.go"))
	require.NoError(t, err)
	known := map[string]bool{}
	for _, match := range regexp.MustCompile(`fs\.\w*(?:Var\(&[\w.]+, |Func\()"([^"]+)"`).FindAllStringSubmatch(string(source), -1) {
		known["--"+match[1]] = true
		_, err := controller(Request{Values: "controller: {extraArgs: [--" + match[1] + "=1]}"})
		if err != nil {
			require.ErrorContains(t, err, "--"+match[1]+" is set by the chart")
		}
	}
	require.Greater(t, len(known), 10)
	const optionalFlags = "controller: {operatorDeployment: a/b, credentialsSource: c/d, dedicatedCredentialsSource: e/f, defaultPlanClass: g}"
	for _, arg := range deployment(t, optionalFlags).Spec.Template.Spec.Containers[0].Args {
		name, _, _ := strings.Cut(arg, "=")
		require.True(t, known[name], arg)
		_, err := controller(Request{Values: "controller: {extraArgs: [" + arg + "]}"})
		require.ErrorContains(t, err, "is set by the chart", arg)
	}
}

// Secrets and Certificates may be patched only if the feature that needs it is enabled, and only by resource name. The
// policy on writes relies on that.
func TestOptionalRBACPermissions(t *testing.T) {
	for _, c := range []struct {
		values, resource string
		want             []any
	}{
		{"", "secrets", []any{"get", "create", "update", "delete"}},
		{"controller: {credentialsSource: a/b}", "secrets", []any{"get", "create", "update", "delete", "create", "patch"}},
		{"controller: {dedicatedCredentialsSource: a/b}", "secrets", []any{"get", "create", "update", "delete", "create", "patch"}},
		{"", "certificates", []any{"get", "get", "patch"}},
		{"controller: {mendCertificates: false}", "certificates", []any{"get"}},
	} {
		objects, err := controller(Request{Release: "etcd-controller", Values: c.values})
		require.NoError(t, err)
		rules, _, err := unstructured.NestedSlice(find(t, objects, "ClusterRole", "etcd-controller").Object, "rules")
		require.NoError(t, err)
		var verbs []any
		for _, rule := range rules {
			rule := rule.(map[string]any)
			if slices.Contains(rule["resources"].([]any), any(c.resource)) {
				verbs = append(verbs, rule["verbs"].([]any)...)
				require.Equal(t, slices.Contains(rule["verbs"].([]any), "patch"), rule["resourceNames"] != nil)
			}
		}
		require.ElementsMatch(t, c.want, verbs, "%s of %q", c.resource, c.values)
		require.Greater(t, len(rules), 20)
	}
}

// The controller needs its container's memory limit to stay below it and to refuse work that does not fit.
func TestControllerGetsItsMemoryLimit(t *testing.T) {
	hasLimit := func(values string) bool {
		for _, v := range deployment(t, values).Spec.Template.Spec.Containers[0].Env {
			if v.Name == "GOMEMLIMIT" {
				return v.ValueFrom.ResourceFieldRef.Resource == "limits.memory"
			}
		}
		return false
	}
	require.True(t, hasLimit(""))
	for _, none := range []string{"resources: null", "resources: {limits: null}", "resources: {limits: {memory: null}}"} {
		require.False(t, hasLimit(none), "without a limit, Kubernetes would pass the node's memory: "+none)
	}
}
