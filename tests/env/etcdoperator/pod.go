package etcdoperator

import (
	"fmt"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

const (
	imageRepository = "quay.io/coreos/etcd"
	operatorImage   = "ghcr.io/cozystack/cozystack/etcd-operator:v0.5.6"
	dataPath        = "/var/lib/etcd"
	clientTLSPath   = "/etc/etcd/tls/client"
	toolsPath       = "/tools"
	peerTLSPath     = "/etc/etcd/tls/peer"
)

// annotationService is set on members adopted from the previous operator generation. It names their headless Service.
const annotationService = "etcd-operator.cozystack.io/headless-service-name"

// serviceOf returns the headless Service that gives a member its DNS name.
func serviceOf(m *etcdv1alpha2.EtcdMember) string {
	if name := m.Annotations[annotationService]; name != "" {
		return name
	}
	return m.Spec.ClusterName
}

func hostName(m *etcdv1alpha2.EtcdMember) string {
	return m.Name + "." + serviceOf(m) + "." + m.Namespace + ".svc"
}

func scheme(secret *corev1.LocalObjectReference) string {
	if secret == nil {
		return "http"
	}
	return "https"
}

func tlsOf(m *etcdv1alpha2.EtcdMember) etcdv1alpha2.MemberTLS {
	if m.Spec.TLS == nil {
		return etcdv1alpha2.MemberTLS{}
	}
	return *m.Spec.TLS
}

func clientURL(m *etcdv1alpha2.EtcdMember) string {
	return scheme(tlsOf(m).ClientServerSecretRef) + "://" + hostName(m) + ":2379"
}

func peerURL(m *etcdv1alpha2.EtcdMember) string {
	return scheme(tlsOf(m).PeerSecretRef) + "://" + hostName(m) + ":2380"
}

// memberPod builds a member's Pod. Only the seed of a cluster that has not formed yet may start a new cluster.
func memberPod(m *etcdv1alpha2.EtcdMember, formed bool) *corev1.Pod {
	labels := memberLabels(m.Spec.ClusterName, m.Name, m.Spec.AdditionalMetadata)
	if m.Status.IsVoter {
		labels[etcdv1alpha2.LabelRole] = etcdv1alpha2.RoleVoter
	}
	pod := &corev1.Pod{
		Namespace:   m.Namespace,
		Name:        m.Name,
		Labels:      labels,
		Annotations: annotations(m.Spec.AdditionalMetadata),
		Spec: corev1.PodSpec{
			Hostname:                     m.Name,
			Subdomain:                    serviceOf(m),
			AutomountServiceAccountToken: new(false),
			Volumes:                      []corev1.Volume{dataVolume(m)},
		},
	}
	etcdv1alpha2.SetPlacement(&pod.Spec, m.Spec.Placement)

	mounts := []corev1.VolumeMount{{Name: "data", MountPath: dataPath}}
	if ref := tlsOf(m).ClientServerSecretRef; ref != nil {
		pod.Spec.Volumes = append(pod.Spec.Volumes, secretVolume("tls-client", ref.Name))
		mounts = append(mounts, corev1.VolumeMount{Name: "tls-client", MountPath: clientTLSPath, ReadOnly: true})
	}
	if ref := tlsOf(m).PeerSecretRef; ref != nil {
		pod.Spec.Volumes = append(pod.Spec.Volumes, secretVolume("tls-peer", ref.Name))
		mounts = append(mounts, corev1.VolumeMount{Name: "tls-peer", MountPath: peerTLSPath, ReadOnly: true})
	}
	if m.Spec.Restore != nil {
		tools := corev1.Volume{Name: toolsVolume, EmptyDir: &corev1.EmptyDirVolumeSource{}}
		pod.Spec.Volumes = append(pod.Spec.Volumes, tools)
		pod.Spec.InitContainers = []corev1.Container{installToolsContainer(), restoreContainer(m, mounts[0])}
		addRestoreSource(&pod.Spec, &pod.Spec.InitContainers[1], m.Spec.Restore.Source)
	}
	pod.Spec.Containers = []corev1.Container{{
		Name:            etcdContainer,
		Image:           etcdImage(m),
		ImagePullPolicy: corev1.PullIfNotPresent,
		Command:         etcdCommand(m, formed),
		VolumeMounts:    mounts,
		Resources:       resources(m),
		Ports: []corev1.ContainerPort{
			{Name: "client", ContainerPort: 2379},
			{Name: "peer", ContainerPort: 2380},
			{Name: "metrics", ContainerPort: 2381},
		},
		LivenessProbe: &corev1.Probe{
			TCPSocket:           &corev1.TCPSocketAction{Port: intstr.FromInt32(2380)},
			InitialDelaySeconds: 15,
			PeriodSeconds:       10,
		},
		ReadinessProbe: &corev1.Probe{
			HTTPGet:             &corev1.HTTPGetAction{Path: "/health", Port: intstr.FromInt32(2381)},
			InitialDelaySeconds: 5,
			PeriodSeconds:       5,
		},
	}}
	return pod
}

func etcdImage(m *etcdv1alpha2.EtcdMember) string { return imageRepository + ":v" + m.Spec.Version }

// resources returns the member's resources, or small requests if it sets none.
func resources(m *etcdv1alpha2.EtcdMember) corev1.ResourceRequirements {
	if !equality.Semantic.DeepEqual(m.Spec.Resources, corev1.ResourceRequirements{}) {
		return m.Spec.Resources
	}
	return corev1.ResourceRequirements{
		Requests: corev1.ResourceList{
			corev1.ResourceCPU:    resource.MustParse("100m"),
			corev1.ResourceMemory: resource.MustParse("128Mi"),
		},
	}
}

func dataVolume(m *etcdv1alpha2.EtcdMember) corev1.Volume {
	v := corev1.Volume{Name: "data"}
	if m.Spec.Storage.Medium == etcdv1alpha2.StorageMediumMemory {
		size := m.Spec.Storage.Size
		v.EmptyDir = &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory, SizeLimit: &size}
		return v
	}
	v.PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-" + m.Name}
	return v
}

func secretVolume(name, secret string) corev1.Volume {
	return corev1.Volume{
		Name:   name,
		Secret: &corev1.SecretVolumeSource{SecretName: secret},
	}
}

func etcdCommand(m *etcdv1alpha2.EtcdMember, formed bool) []string {
	state := "existing"
	if m.Spec.Bootstrap && m.Status.MemberID == "" && !formed {
		state = "new"
	}
	tls := tlsOf(m)
	command := []string{
		"etcd",
		"--name=" + m.Name,
		"--data-dir=" + dataPath,
		"--listen-peer-urls=" + scheme(tls.PeerSecretRef) + "://0.0.0.0:2380",
		"--listen-client-urls=" + scheme(tls.ClientServerSecretRef) + "://0.0.0.0:2379",
		"--advertise-client-urls=" + clientURL(m),
		"--initial-advertise-peer-urls=" + peerURL(m),
		"--initial-cluster=" + m.Spec.InitialCluster,
		"--initial-cluster-token=" + m.Spec.ClusterToken,
		"--initial-cluster-state=" + state,
		"--listen-metrics-urls=http://0.0.0.0:2381",
	}
	command = append(command, optionFlags(m.Spec.Options)...)
	if tls.ClientServerSecretRef != nil {
		command = append(command, "--cert-file="+clientTLSPath+"/tls.crt", "--key-file="+clientTLSPath+"/tls.key")
		if tls.ClientMTLS {
			command = append(command, "--client-cert-auth=true", "--trusted-ca-file="+clientTLSPath+"/ca.crt")
		}
	}
	if tls.PeerSecretRef != nil {
		command = append(command, "--peer-cert-file="+peerTLSPath+"/tls.crt", "--peer-key-file="+peerTLSPath+"/tls.key",
			"--peer-trusted-ca-file="+peerTLSPath+"/ca.crt", "--peer-client-cert-auth=true")
	}
	return command
}

func optionFlags(o *etcdv1alpha2.EtcdOptions) []string {
	if o == nil {
		return nil
	}
	var flags []string
	if o.QuotaBackendBytes != nil {
		flags = append(flags, fmt.Sprintf("--quota-backend-bytes=%d", *o.QuotaBackendBytes))
	}
	if o.AutoCompactionMode != "" {
		flags = append(flags, "--auto-compaction-mode="+o.AutoCompactionMode)
	}
	if o.AutoCompactionRetention != "" {
		flags = append(flags, "--auto-compaction-retention="+o.AutoCompactionRetention)
	}
	if o.SnapshotCount != nil {
		flags = append(flags, fmt.Sprintf("--snapshot-count=%d", *o.SnapshotCount))
	}
	return flags
}

// toolsVolume passes the operator's binary from one init container to the next.
const toolsVolume = "restore-tools"

func installToolsContainer() corev1.Container {
	return corev1.Container{
		Name:            "install-tools",
		Image:           operatorImage,
		ImagePullPolicy: corev1.PullIfNotPresent,
		Command:         []string{"/manager", "install-tools"},
		Env:             []corev1.EnvVar{{Name: "TOOLS_DEST_DIR", Value: toolsPath}},
		VolumeMounts:    []corev1.VolumeMount{{Name: toolsVolume, MountPath: toolsPath}},
		Resources:       corev1.ResourceRequirements{Requests: restoreRequests},
	}
}

// restoreContainer runs in etcd's image, to use its etcdutl. It is part of every Pod of a restored seed, so recreating
// that Pod needs the credentials Secret, or the claim with the snapshot.
func restoreContainer(m *etcdv1alpha2.EtcdMember, data corev1.VolumeMount) corev1.Container {
	env := []corev1.EnvVar{
		{Name: "ETCD_DATA_DIR", Value: dataPath},
		{Name: "ETCD_MEMBER_NAME", Value: m.Name},
		{Name: "ETCD_INITIAL_CLUSTER", Value: m.Spec.InitialCluster},
		{Name: "ETCD_INITIAL_CLUSTER_TOKEN", Value: m.Spec.ClusterToken},
		{Name: "ETCD_PEER_URLS", Value: peerURL(m)},
	}
	return corev1.Container{
		Name:            "restore",
		Image:           etcdImage(m),
		ImagePullPolicy: corev1.PullIfNotPresent,
		Command:         []string{toolsPath + "/manager", "restore-agent"},
		Env:             env,
		VolumeMounts:    []corev1.VolumeMount{data, {Name: toolsVolume, MountPath: toolsPath, ReadOnly: true}},
		Resources:       corev1.ResourceRequirements{Requests: restoreRequests},
	}
}

// addRestoreSource gives the restore container its snapshot. A claim is mounted read-only.
func addRestoreSource(pod *corev1.PodSpec, agent *corev1.Container, source etcdv1alpha2.SnapshotLocation) {
	if source.S3 != nil {
		agent.Env = append(agent.Env, s3Env(source.S3)...)
		addStoreTrust(pod, agent, source.S3)
		return
	}
	const volume, path = "restore-src", "/restore/src"
	agent.Env = append(agent.Env,
		corev1.EnvVar{Name: "SNAPSHOT_DEST_KIND", Value: "pvc"},
		corev1.EnvVar{Name: "PVC_MOUNT_PATH", Value: path},
		corev1.EnvVar{Name: "PVC_SUBPATH", Value: source.PVC.SubPath})
	claim := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: source.PVC.ClaimName, ReadOnly: true}
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: volume, PersistentVolumeClaim: claim})
	agent.VolumeMounts = append(agent.VolumeMounts, corev1.VolumeMount{Name: volume, MountPath: path, ReadOnly: true})
}

// restoreRequests are set without limits, whatever the cluster specifies, so a ResourceQuota on limits rejects the Pod.
var restoreRequests = corev1.ResourceList{
	corev1.ResourceCPU:    resource.MustParse("50m"),
	corev1.ResourceMemory: resource.MustParse("64Mi"),
}

// addStoreTrust passes a location's caSecretRef and insecureSkipTLSVerify on to an agent, as v0.6.0 does.
func addStoreTrust(pod *corev1.PodSpec, agent *corev1.Container, s *etcdv1alpha2.S3Location) {
	const volume, path = "s3-ca", "/etc/etcd-operator/s3-ca"
	if s.InsecureSkipTLSVerify {
		agent.Env = append(agent.Env, corev1.EnvVar{Name: "S3_INSECURE_SKIP_TLS_VERIFY", Value: "true"})
	}
	if ref := s.CASecretRef; ref != nil {
		pod.Volumes = append(pod.Volumes, secretVolume(volume, ref.Name))
		agent.VolumeMounts = append(agent.VolumeMounts, corev1.VolumeMount{Name: volume, MountPath: path, ReadOnly: true})
		agent.Env = append(agent.Env, corev1.EnvVar{Name: "S3_CA_FILE", Value: path + "/" + ref.Key})
	}
}

func s3Env(s *etcdv1alpha2.S3Location) []corev1.EnvVar {
	env := []corev1.EnvVar{
		{Name: "SNAPSHOT_DEST_KIND", Value: "s3"},
		{Name: "S3_ENDPOINT", Value: s.Endpoint},
		{Name: "S3_BUCKET", Value: s.Bucket},
		{Name: "S3_KEY", Value: s.Key},
		{Name: "S3_REGION", Value: s.Region},
		{Name: "S3_FORCE_PATH_STYLE", Value: strconv.FormatBool(s.ForcePathStyle)},
	}
	for _, key := range []string{etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey} {
		env = append(env, corev1.EnvVar{
			Name: key,
			ValueFrom: &corev1.EnvVarSource{
				SecretKeyRef: &corev1.SecretKeySelector{LocalObjectReference: s.CredentialsSecretRef, Key: key},
			},
		})
	}
	return env
}
