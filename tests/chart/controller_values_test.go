package chart

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

func TestControllerTakesExtraEnvironmentAndVolumes(t *testing.T) {
	pod := deployment(t, `
extraEnv:
  - {name: HTTPS_PROXY, valueFrom: {secretKeyRef: {name: proxy, key: url}}}
  - {name: NO_PROXY, value: ".svc,10.0.0.0/8"}
  - {name: GOMAXPROCS, value: 2}
extraVolumes: [{name: ca, configMap: {name: proxy-ca}}]
extraVolumeMounts: [{name: ca, mountPath: /proxy-ca, readOnly: true}]
`).Spec.Template.Spec
	env := pod.Containers[0].Env
	require.Equal(t, "url", env[len(env)-3].ValueFrom.SecretKeyRef.Key)
	require.Equal(t, []corev1.EnvVar{{Name: "NO_PROXY", Value: ".svc,10.0.0.0/8"}, {Name: "GOMAXPROCS", Value: "2"}}, env[len(env)-2:])
	require.Equal(t, "proxy-ca", pod.Volumes[1].ConfigMap.Name)
	require.Equal(t, corev1.VolumeMount{Name: "ca", MountPath: "/proxy-ca", ReadOnly: true}, pod.Containers[0].VolumeMounts[1])
}

func TestControllerAcceptsOtherSpellingsOfValues(t *testing.T) {
	render := func(values string) any {
		objects, err := Objects(Request{Chart: "charts/etcd-controller", Values: values})
		require.NoError(t, err, values)
		return objects
	}
	assert.Equal(t, render(`
replicas: 3
image: {pullPolicy: Always}
resources: {limits: {memory: 1Gi}}
scratch: {sizeLimit: 20Gi}
crds: {install: false, ops: false}
takeover: {enabled: false}
serviceMonitor: {enabled: true}
prometheusRule: {enabled: false}
podDisruptionBudget: {enabled: false}
controller:
  plans: false
  mendCertificates: false
  maxChangingClusters: 0
  backupDeadline: 2h30m
  extraArgs: [--queue-limit=60h, --zap-devel]
`), render(`
replicas: "3"
image: {pullPolicy: always}
resources: {limits: {memory: 1GiB}}
scratch: {sizeLimit: 20 gi}
crds: {install: "false", ops: "no"}
takeover: {enabled: "False"}
serviceMonitor: {enabled: "true"}
prometheusRule: {enabled: "off"}
podDisruptionBudget: {enabled: "false"}
controller:
  plans: "FALSE"
  mendCertificates: "false"
  maxChangingClusters: "0"
  backupDeadline: 2 hours 30 min
  extraArgs: [--queue-limit=2d12h, --zap-devel]
`))
}

func TestControllerWarnsOfSharedCredentials(t *testing.T) {
	const warning = "the backups of all tenants"
	release, err := Render(Request{Chart: "charts/etcd-controller", Values: noCRDs + "controller: {credentialsSource: a/b}"})
	require.NoError(t, err)
	require.Contains(t, release.Info.Notes, warning)
	release, err = Render(Request{Chart: "charts/etcd-controller", Values: noCRDs})
	require.NoError(t, err)
	require.NotContains(t, release.Info.Notes, warning)
}

func TestControllerTakesOneKeyForEachOwner(t *testing.T) {
	render := func(source string) (string, error) {
		release, err := Render(Request{Chart: "charts/etcd-controller", Values: noCRDs + "controller:\n  dedicatedCredentialsSource: " + source})
		if err != nil {
			return "", err
		}
		return release.Manifest + release.Info.Notes, nil
	}
	out, err := render("system/bucket-{namespace}")
	require.NoError(t, err)
	require.Contains(t, out, "--dedicated-credentials-source=system/bucket-{namespace}\n")
	require.Contains(t, out, "create Secret system/bucket-{namespace}")
	require.NotContains(t, out, "not isolated")

	_, err = render("system/bucket-{tenant}")
	require.ErrorContains(t, err, "dedicatedCredentialsSource")
}

func TestNotesSayThatAGlobalRegistryIsIgnored(t *testing.T) {
	const values = "global: {imageRegistry: registry.example.com}"
	for _, chart := range []string{"charts/etcd-controller", "charts/etcd"} {
		t.Run(chart, func(t *testing.T) {
			release, err := Render(Request{Chart: chart, Values: values})
			require.NoError(t, err)
			require.Contains(t, release.Info.Notes, "WARNING global.imageRegistry is ignored")
		})
	}
}
