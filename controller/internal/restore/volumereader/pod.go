package volumereader

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// The chart's policy etcd-volume-reader admits only the Pod that this file builds. Change them together.
const (
	port      = "2379"
	dataMount = "/var/lib/etcd"
	keyMount  = "/run/reader"
	// lifetime ends a reader whose controller is gone.
	lifetime = time.Hour
	// operatorUser is the user and group of the members that the operator creates.
	operatorUser = 65532
)

// Container is the name of the container that serves the volume.
const Container = "reader"

// annotationSubPath names the data directory within the volume of a member that was adopted from the previous generation of the operator.
const annotationSubPath = "etcd-operator.cozystack.io/data-dir-subpath"

var validSubPath = regexp.MustCompile(`^[a-zA-Z0-9][-a-zA-Z0-9._]*$`)

// PodName returns the name of the Pod through which a request reads a member's volume.
func PodName(request *opsv1alpha1.EtcdOpsRequest, member string) string {
	return fmt.Sprintf("%s-reader-%.8s", member, request.UID)
}

// pod returns a reader. It has none of the member's labels, so no Service, disruption budget or operator selects it.
func (r *Readers) pod(request *opsv1alpha1.EtcdOpsRequest, m specdiff.Member) *corev1.Pod {
	dir := dataMount
	if sub := m.Annotations[annotationSubPath]; validSubPath.MatchString(sub) {
		dir = path.Join(dir, sub)
	}
	key := r.container("create-key", "--public-key-file="+corev1.TerminationMessagePathDefault)
	reader := r.container(Container, "--listen=:"+port, "--data-dir="+dir, r.clientKeyFlag())
	// Only the mount is read-only. A driver may fail to mount the source read-only while the member has it mounted for writing.
	reader.VolumeMounts = append(reader.VolumeMounts, corev1.VolumeMount{Name: "data", MountPath: dataMount, ReadOnly: true})
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: request.Namespace, Name: PodName(request, m.Name),
			// The policy admits no sidecar.
			Labels:      map[string]string{opsv1alpha1.LabelVolumeReader: string(request.UID), "sidecar.istio.io/inject": "false"},
			Annotations: map[string]string{"linkerd.io/inject": "disabled"},
			OwnerReferences: []metav1.OwnerReference{{
				APIVersion: opsv1alpha1.GroupVersion.String(), Kind: "EtcdOpsRequest", Name: request.Name, UID: request.UID, Controller: new(true),
			}},
		},
		Spec: corev1.PodSpec{
			InitContainers: []corev1.Container{key}, Containers: []corev1.Container{reader},
			Volumes: []corev1.Volume{
				{Name: "key", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}}},
				{Name: "data", VolumeSource: corev1.VolumeSource{
					PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: m.Claim.Name},
				}},
			},
			RestartPolicy: corev1.RestartPolicyNever, ActiveDeadlineSeconds: new(int64(lifetime.Seconds())),
			// It has nothing to save. A graceful deletion would hang on a dead node, and keep the claim from being deleted.
			TerminationGracePeriodSeconds: new(int64(0)),
			AutomountServiceAccountToken:  new(false), EnableServiceLinks: new(false),
			SecurityContext: securityContext(m.Pod), ImagePullSecrets: r.pullSecrets(m),
			Tolerations: []corev1.Toleration{{Key: corev1.TaintNodeUnschedulable, Operator: corev1.TolerationOpExists}},
		},
	}
	// Only the member's node can mount a ReadWriteOnce volume that is in use. If it has none, the scheduler finds one for the volume.
	if m.Pod != nil {
		pod.Spec.NodeName, pod.Spec.Tolerations = m.Pod.Spec.NodeName, append(pod.Spec.Tolerations, m.Pod.Spec.Tolerations...)
	}
	return pod
}

// Probe returns a Pod with a reader's image and restrictions. A dry run of it shows whether admission rewrites that image.
func Probe(namespace, image string) *corev1.Pod {
	c := (&Readers{Options: Options{Image: image}}).container(Container)
	c.VolumeMounts = nil
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, GenerateName: "cozy-etcd-dry-run-"},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{c}, SecurityContext: securityContext(nil)},
	}
}

func (r *Readers) clientKeyFlag() string { return "--client-key=" + r.identity.Public() }

func (r *Readers) container(name string, args ...string) corev1.Container {
	return corev1.Container{
		Name: name, Image: r.Image, ImagePullPolicy: corev1.PullIfNotPresent,
		Args:         append([]string{Command, "--key-file=" + keyMount + "/key"}, args...),
		VolumeMounts: []corev1.VolumeMount{{Name: "key", MountPath: keyMount}},
		Resources: corev1.ResourceRequirements{
			Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("10m"), corev1.ResourceMemory: resource.MustParse("64Mi")},
			Limits:   corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1"), corev1.ResourceMemory: resource.MustParse("256Mi")},
		},
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
}

// securityContext returns the member's user and groups, unless that user is root. It has no fsGroup, with which the kubelet would change
// the files' ownership.
func securityContext(member *corev1.Pod) *corev1.PodSecurityContext {
	c := &corev1.PodSecurityContext{
		RunAsNonRoot: new(true), RunAsUser: new(int64(operatorUser)), RunAsGroup: new(int64(operatorUser)),
		SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}
	if member == nil {
		return c
	}
	adopt := func(user, group *int64) {
		if user != nil && *user != 0 {
			c.RunAsUser = user
		}
		if group != nil {
			c.RunAsGroup = group
		}
	}
	if own := member.Spec.SecurityContext; own != nil {
		adopt(own.RunAsUser, own.RunAsGroup)
		if own.FSGroup != nil {
			c.SupplementalGroups = []int64{*own.FSGroup}
		}
	}
	for _, container := range member.Spec.Containers {
		if own := container.SecurityContext; own != nil && container.Name == "etcd" {
			adopt(own.RunAsUser, own.RunAsGroup)
		}
	}
	return c
}

// pullSecrets returns the member's Secrets, and those named like the controller's. Their content is never copied to a tenant.
func (r *Readers) pullSecrets(m specdiff.Member) []corev1.LocalObjectReference {
	secrets := slices.Clone(m.Spec.ImagePullSecrets)
	for _, name := range r.PullSecrets {
		if secret := (corev1.LocalObjectReference{Name: name}); !slices.Contains(secrets, secret) {
			secrets = append(secrets, secret)
		}
	}
	return secrets
}
