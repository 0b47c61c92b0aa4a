package etcdoperator

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Agent is one of the operator's containers that connect to S3.
type Agent struct {
	container string
	command   string
	init      bool
}

// SnapshotAgent is the container of a snapshot's Job. RestoreAgent is the init container of a restored cluster's first
// member.
var (
	SnapshotAgent = Agent{container: "snapshot-agent", command: "snapshot-agent"}
	RestoreAgent  = Agent{container: "restore", command: "restore-agent", init: true}
)

// Pod returns an unnamed Pod that an admission policy recognizes as the agent's. The Pod is for dry runs, and could not
// do the agent's work. Like the operator's Pods, it meets the restricted Pod Security level.
func (a Agent) Pod(namespace, endpoint string) *corev1.Pod {
	resources := corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse("50m"),
		corev1.ResourceMemory: resource.MustParse("64Mi"),
	}
	// plain is the template of the agent. If the agent is an init container, plain is also the main container.
	plain := restrictedContainer(EtcdContainer, "ghcr.io/cozystack/etcd-operator:"+OldestSupported)
	plain.Resources = corev1.ResourceRequirements{Requests: resources, Limits: resources}
	// The real Pods mount Secrets too, so a policy may append to their volumes and mounts.
	data := corev1.Volume{Name: "data",
		Secret: &corev1.SecretVolumeSource{SecretName: "dry-run"}}

	agent := *plain.DeepCopy()
	agent.Name = a.container
	agent.Command = []string{"/manager", a.command}
	agent.Env = []corev1.EnvVar{{Name: "S3_ENDPOINT", Value: endpoint}}

	pod := &corev1.Pod{
		Namespace: namespace,
		Labels:    map[string]string{etcdv1alpha2.LabelCluster: "dry-run"},
		Spec: corev1.PodSpec{
			Containers:                   []corev1.Container{agent},
			Volumes:                      []corev1.Volume{data},
			AutomountServiceAccountToken: new(false),
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot:   new(true),
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
		},
	}
	if a.init {
		pod.Spec.InitContainers = []corev1.Container{agent}
		pod.Spec.Containers = []corev1.Container{plain}
	}
	return pod
}

// ContainerOf returns the agent's container in a Pod, or nil.
func (a Agent) ContainerOf(pod *corev1.Pod) *corev1.Container {
	containers := pod.Spec.Containers
	if a.init {
		containers = pod.Spec.InitContainers
	}
	for i := range containers {
		if containers[i].Name == a.container {
			return &containers[i]
		}
	}
	return nil
}
