package faults

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// forbiddenDownloadPods maps a message of the policy to the changes of a download check's Pod that it rejects.
var forbiddenDownloadPods = map[string][]func(*corev1.Pod){
	"must never be ready": {
		func(p *corev1.Pod) { p.Spec.ReadinessGates = nil },
		func(p *corev1.Pod) { p.Labels[etcdv1alpha2.LabelRole] = etcdv1alpha2.RoleVoter },
		func(p *corev1.Pod) { p.Labels[etcdv1alpha2.LabelManagedBy] = etcdv1alpha2.ManagedByOperator },
		func(p *corev1.Pod) { p.OwnerReferences[0].Kind = "EtcdMember" },
		func(p *corev1.Pod) { p.Spec.Subdomain = "etcd" },
	},
	"add app.kubernetes.io to writePolicy.metadataPrefixes": {
		func(p *corev1.Pod) { p.Labels[etcdv1alpha2.LabelManagedBy] = "platform" },
	},
	"only the image": {
		func(p *corev1.Pod) { p.Spec.Containers[0].Image += "-other" },
	},
	"only the command check-download": {
		func(p *corev1.Pod) { p.Spec.Containers[0].Command = []string{"etcd"} },
		func(p *corev1.Pod) { p.Spec.Containers[0].Args[0] = "import" },
		func(p *corev1.Pod) { p.Spec.Containers[0].Ports = []corev1.ContainerPort{{ContainerPort: 2379}} },
	},
	"only the variables": {
		func(p *corev1.Pod) { p.Spec.Containers[0].Env[0].Name = "GODEBUG" },
		func(p *corev1.Pod) { p.Spec.Containers[0].Env[0].Name = "MEMBER_PASSWORD" },
		func(p *corev1.Pod) { addProxy(p).Env[0].Value = "$(MEMBER_HTTPS_PROXY)" },
		func(p *corev1.Pod) {
			secret := &corev1.SecretEnvSource{Name: "other"}
			p.Spec.Containers[0].EnvFrom = []corev1.EnvFromSource{{Prefix: "MEMBER_", SecretRef: secret}}
		},
		func(p *corev1.Pod) { p.Spec.Containers[0].Env[5].ValueFrom.SecretKeyRef.Key = "tls.key" },
	},
	"only the store's CA bundle": {
		func(p *corev1.Pod) { addProxy(p).VolumeMounts[0].MountPath = "/usr" },
		func(p *corev1.Pod) { addProxy(p).VolumeMounts[0].MountPath = "/member/../usr" },
		func(p *corev1.Pod) {
			secret := corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "other"}}
			p.Spec.Volumes = []corev1.Volume{{Name: "other", VolumeSource: secret}}
		},
		func(p *corev1.Pod) {
			secret := corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "other"}}
			p.Spec.Volumes = []corev1.Volume{{Name: "strategy-ca", VolumeSource: secret}}
		},
	},
	"must be unprivileged": {
		func(p *corev1.Pod) { p.Spec.HostNetwork = true },
		func(p *corev1.Pod) { p.Spec.ActiveDeadlineSeconds = nil },
	},
}

// addProxy adds the proxy settings that the controller copies from a member, and those that a policy may inject.
func addProxy(pod *corev1.Pod) *corev1.Container {
	proxy := corev1.LocalObjectReference{Name: "proxy"}
	ca := corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: proxy}}
	pod.Spec.Volumes = []corev1.Volume{{Name: "ca", VolumeSource: ca}}

	check := &pod.Spec.Containers[0]
	check.VolumeMounts = []corev1.VolumeMount{
		{Name: "ca", MountPath: "/member/proxy-ca"},
		{Name: "ca", MountPath: "/proxy-ca"},
	}
	for _, name := range []string{
		"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy", "SSL_CERT_DIR",
	} {
		key := &corev1.SecretKeySelector{LocalObjectReference: proxy, Key: "value"}
		check.Env = append(check.Env, corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: key}})
		check.Env = append(check.Env, corev1.EnvVar{Name: "MEMBER_" + name, Value: "$(" + name + ")"})
	}
	return check
}

// policyConfinesTheDownloadPod sends variants of a Pod that the controller has created to the API server, as dry runs
// with the controller's token.
func policyConfinesTheDownloadPod(t *testing.T) {
	tenant, _, _ := backedUp(t, "confined")
	release := stage.Inject(t, tenant, etcdoperator.Plan{HoldStart: everyPod})
	restore(t, tenant, "held", map[string]any{"dryRun": true})
	pods := &corev1.PodList{}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		ofChecks := client.HasLabels{backupsv1alpha1.LabelDownloadCheck}
		require.NoError(c, platform.Client.List(t.Context(), pods, client.InNamespace(tenant.Namespace), ofChecks))
		require.Len(c, pods.Items, 1)
	}, waitTimeout, harness.Poll)
	release()

	config := rest.AnonymousClientConfig(platform.Config)
	config.BearerToken = platform.Token
	config.QPS = -1
	controller, err := client.New(config, client.Options{})
	require.NoError(t, err)
	variant := func() *corev1.Pod {
		created := pods.Items[0].DeepCopy()
		return &corev1.Pod{
			Namespace:       created.Namespace,
			Name:            "variant",
			Labels:          created.Labels,
			OwnerReferences: created.OwnerReferences,
			Spec:            created.Spec,
		}
	}

	require.NoError(t, controller.Create(t.Context(), variant(), client.DryRunAll))
	assigned := variant()
	assigned.Spec.NodeName = "the-node-of-a-member"
	require.NoError(t, controller.Create(t.Context(), assigned, client.DryRunAll))
	proxied := variant()
	addProxy(proxied)
	require.NoError(t, controller.Create(t.Context(), proxied, client.DryRunAll))
	for message, changes := range forbiddenDownloadPods {
		for i, change := range changes {
			pod := variant()
			change(pod)
			assert.ErrorContains(t, controller.Create(t.Context(), pod, client.DryRunAll), message, "change %d", i)
		}
	}
}
