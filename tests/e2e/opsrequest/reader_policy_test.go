package opsrequest

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// forbiddenReaders maps the message of a policy to the changes of a reader Pod that it rejects.
var forbiddenReaders = map[string][]func(*corev1.Pod){
	"must have the label": {
		func(p *corev1.Pod) { delete(p.Labels, opsv1alpha1.LabelVolumeReader) },
		func(p *corev1.Pod) { p.Labels[etcdv1alpha2.LabelCluster] = "etcd" },
	},
	"only the image": {
		func(p *corev1.Pod) { p.Spec.Containers[0].Image += "-other" },
		func(p *corev1.Pod) { p.Spec.InitContainers[0].Image = "busybox" },
	},
	"only the command": {
		func(p *corev1.Pod) { p.Spec.Containers[0].Command = []string{"etcdutl"} },
		func(p *corev1.Pod) { p.Spec.Containers[0].Args[0] = "import" },
		func(p *corev1.Pod) { p.Spec.Containers[0].Args[3] = "--data-dir=/var/lib/etcd/.." },
		func(p *corev1.Pod) { p.Spec.Containers[0].Args = append(p.Spec.Containers[0].Args, "--help") },
		func(p *corev1.Pod) { p.Spec.InitContainers[0].Args = []string{"--version"} },
		func(p *corev1.Pod) { p.Spec.InitContainers = nil },
		func(p *corev1.Pod) { p.Spec.Containers[0].Env = []corev1.EnvVar{{Name: "A"}} },
		func(p *corev1.Pod) {
			p.Spec.Containers[0].LivenessProbe = &corev1.Probe{Exec: &corev1.ExecAction{Command: []string{"a"}}}
		},
		func(p *corev1.Pod) {
			p.Spec.Containers = append(p.Spec.Containers, p.Spec.Containers[0])
			p.Spec.Containers[1].Name = "second"
		},
	},
	"may mount only": {
		func(p *corev1.Pod) { p.Spec.Containers[0].VolumeMounts[1].ReadOnly = false },
		func(p *corev1.Pod) { p.Spec.Containers[0].VolumeMounts[1].MountPath = "/usr/local/bin" },
		func(p *corev1.Pod) { p.Spec.Volumes[0].VolumeSource = secretVolume },
		func(p *corev1.Pod) { p.Spec.Volumes[1].VolumeSource = secretVolume },
		func(p *corev1.Pod) {
			p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: "third", VolumeSource: secretVolume})
		},
	},
	"is not the volume of an etcd member": {
		func(p *corev1.Pod) { p.Spec.Volumes[1].PersistentVolumeClaim.ClaimName = "data-mysql-0" },
	},
	"must be unprivileged": {
		func(p *corev1.Pod) { p.Spec.HostNetwork = true },
		func(p *corev1.Pod) { p.Spec.HostPID = true },
		func(p *corev1.Pod) { p.Spec.ActiveDeadlineSeconds = nil },
		func(p *corev1.Pod) { p.Spec.SecurityContext.RunAsNonRoot = nil },
		func(p *corev1.Pod) { p.Spec.SecurityContext.FSGroup = new(int64(1)) },
		func(p *corev1.Pod) { p.Spec.InitContainers[0].SecurityContext = nil },
		func(p *corev1.Pod) {
			p.Spec.Containers[0].SecurityContext.Capabilities.Add = []corev1.Capability{"DAC_OVERRIDE"}
		},
	},
	"etcd-volume-reader.cozy-etcd.io": {
		func(p *corev1.Pod) { p.Spec.AutomountServiceAccountToken = nil },
	},
}

var secretVolume = corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "other"}}

// testReaderPolicy sends variants of a Pod that the controller has created to the API server, as dry runs with the controller's token.
func testReaderPolicy(t *testing.T, created *corev1.Pod) {
	ctx := t.Context()
	config := rest.AnonymousClientConfig(platform.Config)
	config.BearerToken = platform.Token
	config.QPS = -1
	controller, err := client.New(config, client.Options{})
	require.NoError(t, err)
	reader := func(namespace string) *corev1.Pod {
		p := created.DeepCopy()
		return &corev1.Pod{Namespace: namespace, Name: "variant", Labels: p.Labels, Spec: p.Spec}
	}

	restricted := metav1.ObjectMeta{Name: "ops-restricted", Labels: map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}}
	require.NoError(t, platform.Client.Create(ctx, &corev1.Namespace{ObjectMeta: restricted}))
	require.EventuallyWithT(t, func(t *assert.CollectT) { // once the namespace has its ServiceAccount
		err := controller.Create(ctx, reader(restricted.Name), client.DryRunAll)
		require.ErrorContains(t, err, "etcd-volume-reader-members.cozy-etcd.io", "the namespace has no member")
	}, time.Minute, harness.Poll)

	memberName := strings.TrimPrefix(created.Spec.Volumes[1].PersistentVolumeClaim.ClaimName, "data-")
	labeled := &etcdv1alpha2.EtcdMember{}
	require.NoError(t, platform.Client.Get(ctx, client.ObjectKey{Namespace: created.Namespace, Name: memberName}, labeled))
	labeled.ObjectMeta = metav1.ObjectMeta{Namespace: restricted.Name, Name: memberName, Labels: created.Labels}
	labeled.Spec.Dormant = true
	require.NoError(t, platform.Client.Create(ctx, labeled))
	require.EventuallyWithT(t, func(t *assert.CollectT) { // once the API server's cache has the member
		require.NoError(t, controller.Create(ctx, reader(restricted.Name), client.DryRunAll))
	}, time.Minute, harness.Poll)

	// Pod Security would refuse some of the variants before our policy sees them.
	require.NoError(t, platform.Client.Update(ctx, &corev1.Namespace{Name: restricted.Name}))
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		p := reader(restricted.Name)
		p.Spec.HostPID = true
		require.ErrorContains(t, controller.Create(ctx, p, client.DryRunAll), "must be unprivileged")
	}, time.Minute, harness.Poll)
	for message, changes := range forbiddenReaders {
		for i, change := range changes {
			p := reader(restricted.Name)
			change(p)
			assert.ErrorContains(t, controller.Create(ctx, p, client.DryRunAll), message, "change %d", i)
		}
	}

	unrelated := &corev1.Pod{Namespace: created.Namespace, Name: "unrelated"}
	unrelated.Spec.Containers = []corev1.Container{{Name: "app", Image: "app"}}
	require.NoError(t, platform.Client.Create(ctx, unrelated), "the policy applies only to the controller")
	require.ErrorContains(t, controller.Delete(ctx, unrelated, client.DryRunAll), "may delete only")
	member := &corev1.Pod{Namespace: created.Namespace, Name: memberName}
	require.NoError(t, controller.Delete(ctx, member, client.DryRunAll))

	tryDeletion := func(container string, labels map[string]string) error {
		pod := &corev1.Pod{Namespace: created.Namespace, GenerateName: "kube-", Labels: labels}
		pod.Spec.Containers = []corev1.Container{{Name: container, Image: "app"}}
		require.NoError(t, platform.Client.Create(ctx, pod))
		defer func() { require.NoError(t, platform.Client.Delete(ctx, pod)) }()
		return controller.Delete(ctx, pod, client.DryRunAll)
	}
	ofKamaji := map[string]string{"kamaji.clastix.io/name": "kube"}
	require.NoError(t, tryDeletion("kube-apiserver", ofKamaji))
	require.ErrorContains(t, tryDeletion("kube-apiserver", nil), "may delete only", "the cluster's own API server")
	require.ErrorContains(t, tryDeletion("app", ofKamaji), "may delete only")

	check := &corev1.Pod{Namespace: created.Namespace, GenerateName: "cozy-etcd-ca-check-"}
	check.Spec.Containers = []corev1.Container{{Name: "app", Image: "app"}}
	require.NoError(t, controller.Create(ctx, check.DeepCopy(), client.DryRunAll))
	require.ErrorContains(t, controller.Create(ctx, check), "etcd-volume-reader.cozy-etcd.io", "only the dry run is exempt")
	require.NoError(t, platform.Client.Delete(ctx, unrelated))
}
