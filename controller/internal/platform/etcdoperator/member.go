package etcdoperator

import (
	"cmp"
	"context"
	"maps"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// User is the user and group of the operator's Pods. It cannot be configured.
const User = 65532

// The containers of a member's Pod. Only the first member of a restored cluster has the second, as an init container.
const (
	EtcdContainer    = "etcd"
	RestoreContainer = "restore"
)

const (
	defaultRepository = "quay.io/coreos/etcd"
	dataPath          = "/var/lib/etcd"
	reservedPrefix    = "etcd-operator.cozystack.io/"
)

// Images are the images of the operator's Pods. An empty field is unknown.
type Images struct {
	// EtcdRepository is the image of etcd without a tag.
	EtcdRepository string
	// Operator is the image of the restore init container.
	Operator string
}

// Images reads the images from the operator's Deployment, if one is configured.
func (c Capabilities) Images(ctx context.Context) (Images, error) {
	d, err := c.deployment(ctx)
	if d == nil || len(d.Spec.Template.Spec.Containers) == 0 {
		return Images{}, err
	}
	container := operatorContainer(d.Spec.Template.Spec.Containers)
	images := Images{Operator: container.Image}
	for _, variable := range container.Env {
		if variable.Name == "ETCD_IMAGE_REPOSITORY" {
			images.EtcdRepository = variable.Value
		}
	}
	return images, nil
}

// Repository returns the etcd image of a member's Pod without its tag, or "".
func Repository(pod *corev1.Pod) string {
	for _, c := range pod.Spec.Containers {
		if c.Name == EtcdContainer {
			name, _ := splitImage(c.Image)
			return name
		}
	}
	return ""
}

// NewMember returns a member as the operator would add it to a cluster, with a placeholder as its name.
func NewMember(cluster *etcdv1alpha2.EtcdCluster) *etcdv1alpha2.EtcdMember {
	s := cluster.Spec
	secret := func(name string) *corev1.LocalObjectReference {
		if name == "" {
			return nil
		}
		return &corev1.LocalObjectReference{Name: name}
	}
	return &etcdv1alpha2.EtcdMember{
		ObjectMeta: metav1.ObjectMeta{Namespace: cluster.Namespace, Name: cluster.Name + "-new"},
		Spec: etcdv1alpha2.EtcdMemberSpec{
			ClusterName: cluster.Name, Version: s.Version, Storage: s.Storage, Resources: s.Resources, Options: s.Options,
			Affinity: s.Affinity, TopologySpreadConstraints: s.TopologySpreadConstraints,
			AdditionalMetadata: s.AdditionalMetadata, ImagePullSecrets: s.ImagePullSecrets,
			TLS: &etcdv1alpha2.MemberTLS{ClientServerSecretRef: secret(cluster.ServerSecret()), PeerSecretRef: secret(cluster.PeerSecret())},
		},
	}
}

// MemberPod returns an unnamed Pod that looks to admission like the one that the operator creates for a member. It is for dry runs:
// it lacks etcd's flags, and could not run.
func MemberPod(member *etcdv1alpha2.EtcdMember, images Images) *corev1.Pod {
	m := member.DeepCopy()
	etcd := restricted(EtcdContainer, cmp.Or(images.EtcdRepository, defaultRepository)+":v"+m.Spec.Version, "etcd")
	if etcd.Resources = m.Spec.Resources; len(etcd.Resources.Requests)+len(etcd.Resources.Limits) == 0 {
		etcd.Resources = requests("100m", "128Mi")
	}
	etcd.Ports = []corev1.ContainerPort{
		{Name: "client", ContainerPort: 2379}, {Name: "peer", ContainerPort: 2380}, {Name: "metrics", ContainerPort: 2381},
	}
	etcd.LivenessProbe = &corev1.Probe{InitialDelaySeconds: 15, PeriodSeconds: 10}
	etcd.LivenessProbe.TCPSocket = &corev1.TCPSocketAction{Port: intstr.FromInt32(2380)}
	etcd.ReadinessProbe = &corev1.Probe{InitialDelaySeconds: 5, PeriodSeconds: 5}
	etcd.ReadinessProbe.HTTPGet = &corev1.HTTPGetAction{Path: "/health", Port: intstr.FromInt32(2381)}

	data := corev1.Volume{Name: "data"}
	if m.Spec.Storage.Medium == etcdv1alpha2.StorageMediumMemory {
		data.EmptyDir = &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory, SizeLimit: &m.Spec.Storage.Size}
	} else {
		data.PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-" + m.Name}
	}
	pod := &corev1.Pod{ObjectMeta: memberMetadata(m), Spec: corev1.PodSpec{
		Subdomain: m.Spec.ClusterName, Affinity: m.Spec.Affinity, TopologySpreadConstraints: m.Spec.TopologySpreadConstraints,
		ImagePullSecrets: m.Spec.ImagePullSecrets, AutomountServiceAccountToken: new(false), Volumes: []corev1.Volume{data},
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot: new(true), RunAsUser: new(int64(User)), RunAsGroup: new(int64(User)), FSGroup: new(int64(User)),
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
	}}
	mount := func(side string, secret *corev1.LocalObjectReference) {
		if secret != nil {
			source := corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: secret.Name}}
			pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: "tls-" + side, VolumeSource: source})
			etcd.VolumeMounts = append(etcd.VolumeMounts,
				corev1.VolumeMount{Name: "tls-" + side, MountPath: "/etc/etcd/tls/" + side, ReadOnly: true})
		}
	}
	if tls := m.Spec.TLS; tls != nil {
		mount("client", tls.ClientServerSecretRef)
		mount("peer", tls.PeerSecretRef)
	}
	pod.Spec.Containers = []corev1.Container{etcd}
	if m.Spec.Restore != nil {
		// A guess of the operator's image could fail a policy on registries that the real one passes.
		pod.Spec.InitContainers = []corev1.Container{restoreContainer(cmp.Or(images.Operator, etcd.Image), m.Spec.Restore.Source.S3)}
	}
	return pod
}

func memberMetadata(m *etcdv1alpha2.EtcdMember) metav1.ObjectMeta {
	extra := ptr.Deref(m.Spec.AdditionalMetadata, etcdv1alpha2.AdditionalMetadata{})
	for _, set := range []map[string]string{extra.Labels, extra.Annotations} {
		maps.DeleteFunc(set, func(key, _ string) bool { return strings.HasPrefix(key, reservedPrefix) })
	}
	own := labels.Set{
		"app.kubernetes.io/name": "etcd", "app.kubernetes.io/instance": m.Spec.ClusterName, "app.kubernetes.io/component": m.Name,
		etcdv1alpha2.LabelManagedBy: etcdv1alpha2.ManagedByOperator, etcdv1alpha2.LabelCluster: m.Spec.ClusterName,
	}
	if m.Status.IsVoter {
		own[etcdv1alpha2.LabelRole] = etcdv1alpha2.RoleVoter
	}
	return metav1.ObjectMeta{
		Namespace: m.Namespace, Labels: labels.Merge(extra.Labels, own), Annotations: extra.Annotations,
		OwnerReferences: []metav1.OwnerReference{{
			APIVersion: etcdv1alpha2.GroupVersion.String(), Kind: "EtcdMember", Name: m.Name, UID: cmp.Or(m.UID, "new"), Controller: new(true),
		}},
	}
}

// restoreContainer has fixed requests and no limits, whatever the cluster specifies.
func restoreContainer(image string, source *etcdv1alpha2.S3Location) corev1.Container {
	c := restricted(RestoreContainer, image, "/manager", RestoreAgent.command)
	c.Resources = requests("50m", "64Mi")
	if source == nil {
		return c
	}
	c.Env = []corev1.EnvVar{
		{Name: "S3_ENDPOINT", Value: source.Endpoint}, {Name: "S3_BUCKET", Value: source.Bucket},
		{Name: "S3_FORCE_PATH_STYLE", Value: strconv.FormatBool(source.ForcePathStyle)},
	}
	if secret := source.CredentialsSecretRef; secret.Name != "" {
		for _, key := range []string{etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey} {
			from := &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{LocalObjectReference: secret, Key: key}}
			c.Env = append(c.Env, corev1.EnvVar{Name: key, ValueFrom: from})
		}
	}
	return c
}

func restricted(name, image string, command ...string) corev1.Container {
	return corev1.Container{
		Name: name, Image: image, Command: command, VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: dataPath}},
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
	}
}

func requests(cpu, memory string) corev1.ResourceRequirements {
	return corev1.ResourceRequirements{
		Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse(cpu), corev1.ResourceMemory: resource.MustParse(memory)},
	}
}
