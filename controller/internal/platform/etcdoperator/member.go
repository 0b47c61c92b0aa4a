package etcdoperator

import (
	"cmp"
	"context"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// User is the user and group of the operator's Pods. It cannot be configured.
const User = 65532

// The containers of a member's Pod. Only the first member of a restored cluster has the init containers
// toolsContainer and RestoreContainer.
const (
	EtcdContainer    = "etcd"
	RestoreContainer = "restore"
	toolsContainer   = "install-tools"
)

// IsInitContainer reports whether a container of a member's Pod is one of the operator's init containers.
func IsInitContainer(name string) bool { return name == RestoreContainer || name == toolsContainer }

const (
	defaultRepository = "quay.io/coreos/etcd"
	dataPath          = "/var/lib/etcd"
	reservedPrefix    = "etcd-operator.cozystack.io/"
)

// The ports of a member.
const (
	clientPort  = 2379
	peerPort    = 2380
	metricsPort = 2381
)

// Images are the images of the operator's Pods. An empty field is unknown.
type Images struct {
	// EtcdRepository is the image of etcd without a tag.
	EtcdRepository string
	// Operator is the image of toolsContainer.
	Operator string
}

// Images reads the images from the operator's Deployment, if one is configured.
func (c Capabilities) Images(ctx context.Context) (Images, error) {
	d, err := c.deployment(ctx)
	if err != nil {
		return Images{}, err
	}
	var container corev1.Container
	if d != nil {
		container = operatorContainer(d.Spec.Template.Spec.Containers)
	}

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

// NewMember returns a member as the operator would add it to a cluster. Its name has the form of a generated name.
func NewMember(cluster *etcdv1alpha2.EtcdCluster) *etcdv1alpha2.EtcdMember {
	spec := cluster.Spec
	return &etcdv1alpha2.EtcdMember{
		Namespace: cluster.Namespace, Name: cluster.Name + "-xxxxx",
		Spec: etcdv1alpha2.EtcdMemberSpec{
			ClusterName:        cluster.Name,
			Version:            spec.Version,
			Storage:            spec.Storage,
			Resources:          spec.Resources,
			Options:            spec.Options,
			Placement:          spec.Placement,
			AdditionalMetadata: spec.AdditionalMetadata,
			TLS: &etcdv1alpha2.MemberTLS{
				ClientServerSecretRef: optionalReference(cluster.ServerSecret()),
				PeerSecretRef:         optionalReference(cluster.PeerSecret()),
			},
		},
	}
}

// optionalReference returns nil for an empty name.
func optionalReference(name string) *corev1.LocalObjectReference {
	if name == "" {
		return nil
	}
	return &corev1.LocalObjectReference{Name: name}
}

// MemberPod returns an unnamed Pod for a member. To admission, it looks like the Pod that the operator would create. It
// is for dry runs: it lacks etcd's flags, and could not run.
func MemberPod(member *etcdv1alpha2.EtcdMember, images Images) *corev1.Pod {
	member = member.DeepCopy()
	spec := &member.Spec
	etcd := etcdContainer(spec, cmp.Or(images.EtcdRepository, defaultRepository))

	pod := &corev1.Pod{
		ObjectMeta: memberMetadata(member),
		Spec: corev1.PodSpec{
			Subdomain:                    spec.ClusterName,
			AutomountServiceAccountToken: new(false),
			Volumes:                      []corev1.Volume{dataVolume(member)},
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot:   new(true),
				RunAsUser:      new(int64(User)),
				RunAsGroup:     new(int64(User)),
				FSGroup:        new(int64(User)),
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
		},
	}
	etcdv1alpha2.SetPlacement(&pod.Spec, spec.Placement)
	if member.Status.IsVoter {
		pod.Labels[etcdv1alpha2.LabelRole] = etcdv1alpha2.RoleVoter
	}
	if spec.TLS != nil {
		mountTLSSecret(pod, &etcd, "client", spec.TLS.ClientServerSecretRef)
		mountTLSSecret(pod, &etcd, "peer", spec.TLS.PeerSecretRef)
	}
	pod.Spec.Containers = []corev1.Container{etcd}

	if spec.Restore != nil {
		// If the operator's image is unknown, etcd's image stands in. A guessed name could fail a policy on registries,
		// although the real image would pass.
		image := cmp.Or(images.Operator, etcd.Image)
		pod.Spec.InitContainers = []corev1.Container{restoreContainer(image, spec.Restore.Source.S3)}
		addInstallTools(pod)
	}
	return pod
}

// addInstallTools makes the restore of a first member run in etcd's image. Another init container, which has the
// operator's image, copies the program to an emptyDir.
func addInstallTools(pod *corev1.Pod) {
	volume := corev1.Volume{Name: "restore-tools",
		EmptyDir: &corev1.EmptyDirVolumeSource{}}
	mount := corev1.VolumeMount{Name: volume.Name, MountPath: "/tools"}

	restore := pod.Spec.InitContainers[0]
	install := restrictedContainer(toolsContainer, restore.Image, "/manager", "install-tools")
	install.Resources = *restore.Resources.DeepCopy()
	install.Env = []corev1.EnvVar{{Name: "TOOLS_DEST_DIR", Value: mount.MountPath}}
	install.VolumeMounts = []corev1.VolumeMount{mount}

	mount.ReadOnly = true
	restore.Image = pod.Spec.Containers[0].Image
	restore.Command = []string{mount.MountPath + "/manager", RestoreAgent.command}
	restore.VolumeMounts = append(restore.VolumeMounts, mount)

	pod.Spec.Volumes = append(pod.Spec.Volumes, volume)
	pod.Spec.InitContainers = []corev1.Container{install, restore}
}

// SamePod reports whether the operator would create the same Pod for two specs of a member.
func SamePod(a, b *etcdv1alpha2.EtcdMember) bool {
	// MemberPod lacks the flags, into which the options go.
	sameFlags := equality.Semantic.DeepEqual(a.Spec.Options, b.Spec.Options)
	return sameFlags && equality.Semantic.DeepEqual(MemberPod(a, Images{}), MemberPod(b, Images{}))
}

// WithPlacement returns a copy of a member with the cluster's values for whether a Pod is admitted, where it runs, and
// how it gets its image. An edit of these creates no request.
func WithPlacement(member *etcdv1alpha2.EtcdMember, cluster *etcdv1alpha2.EtcdCluster) *etcdv1alpha2.EtcdMember {
	member = member.DeepCopy()
	member.Spec.Placement = cluster.Spec.Placement
	member.Spec.AdditionalMetadata = cluster.Spec.AdditionalMetadata
	return member
}

// etcdContainer returns the main container of a member, with the operator's probes and default requests.
func etcdContainer(spec *etcdv1alpha2.EtcdMemberSpec, repository string) corev1.Container {
	etcd := restrictedContainer(EtcdContainer, repository+":v"+spec.Version, "etcd")
	etcd.Resources = spec.Resources
	if len(etcd.Resources.Requests) == 0 && len(etcd.Resources.Limits) == 0 {
		etcd.Resources = requests("100m", "128Mi")
	}

	etcd.Ports = []corev1.ContainerPort{
		{Name: "client", ContainerPort: clientPort},
		{Name: "peer", ContainerPort: peerPort},
		{Name: "metrics", ContainerPort: metricsPort},
	}
	etcd.LivenessProbe = &corev1.Probe{InitialDelaySeconds: 15, PeriodSeconds: 10}
	etcd.LivenessProbe.TCPSocket = &corev1.TCPSocketAction{Port: intstr.FromInt32(peerPort)}
	etcd.ReadinessProbe = &corev1.Probe{InitialDelaySeconds: 5, PeriodSeconds: 5}
	etcd.ReadinessProbe.HTTPGet = &corev1.HTTPGetAction{Path: "/health", Port: intstr.FromInt32(metricsPort)}
	return etcd
}

func dataVolume(member *etcdv1alpha2.EtcdMember) corev1.Volume {
	data := corev1.Volume{Name: "data"}
	storage := &member.Spec.Storage
	if storage.Medium == etcdv1alpha2.StorageMediumMemory {
		data.EmptyDir = &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory, SizeLimit: &storage.Size}
	} else {
		data.PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claimName(member)}
	}
	return data
}

// mountTLSSecret adds a Secret to a Pod and mounts it in a container, unless the Secret is nil. side is client or peer.
func mountTLSSecret(pod *corev1.Pod, container *corev1.Container, side string, secret *corev1.LocalObjectReference) {
	if secret == nil {
		return
	}
	name := "tls-" + side
	source := corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: secret.Name}}
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: name, VolumeSource: source})
	mount := corev1.VolumeMount{Name: name, MountPath: "/etc/etcd/tls/" + side, ReadOnly: true}
	container.VolumeMounts = append(container.VolumeMounts, mount)
}

// restoreContainer returns the init container that restores a snapshot. It has fixed requests and no limits, whatever
// the cluster specifies.
func restoreContainer(image string, source *etcdv1alpha2.S3Location) corev1.Container {
	c := restrictedContainer(RestoreContainer, image, "/manager", RestoreAgent.command)
	c.Resources = requests("50m", "64Mi")
	if source == nil {
		// The variables must exist anyway, because a policy that appends to a missing list rejects the Pod.
		source = &etcdv1alpha2.S3Location{}
	}
	c.Env = []corev1.EnvVar{
		{Name: "S3_ENDPOINT", Value: source.Endpoint},
		{Name: "S3_BUCKET", Value: source.Bucket},
		{Name: "S3_FORCE_PATH_STYLE", Value: strconv.FormatBool(source.ForcePathStyle)},
	}
	if secret := source.CredentialsSecretRef; secret.Name != "" {
		for _, key := range []string{etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey} {
			from := &corev1.EnvVarSource{
				SecretKeyRef: &corev1.SecretKeySelector{LocalObjectReference: secret, Key: key},
			}
			c.Env = append(c.Env, corev1.EnvVar{Name: key, ValueFrom: from})
		}
	}
	return c
}

// restrictedContainer returns a container that mounts the data volume and meets the restricted Pod Security level.
func restrictedContainer(name, image string, command ...string) corev1.Container {
	return corev1.Container{
		Name:         name,
		Image:        image,
		Command:      command,
		VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: dataPath}},
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false),
			Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
	}
}

func requests(cpu, memory string) corev1.ResourceRequirements {
	return corev1.ResourceRequirements{
		Requests: corev1.ResourceList{
			corev1.ResourceCPU:    resource.MustParse(cpu),
			corev1.ResourceMemory: resource.MustParse(memory),
		},
	}
}
