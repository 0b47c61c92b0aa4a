package volumereader

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/helperpod"
)

// The chart's policy etcd-volume-reader admits only the Pod that this file builds. Change them together.
const (
	port       = "2379"
	dataVolume = "data"
	dataMount  = "/var/lib/etcd"
	// podLifetime ends a reader whose controller is gone.
	podLifetime = time.Hour
)

// Container is the name of the container that serves the volume.
const Container = "reader"

// annotationSubPath is set on a member that was adopted from the previous generation of the operator. It names the data
// directory within the member's volume.
const annotationSubPath = "etcd-operator.cozystack.io/data-dir-subpath"

var validSubPath = regexp.MustCompile(`^[a-zA-Z0-9][-a-zA-Z0-9._]*$`)

// PodName returns the name of the Pod through which a request reads a member's volume.
func PodName(request *opsv1alpha1.EtcdOpsRequest, member string) string {
	return fmt.Sprintf("%s-reader-%.8s", member, request.UID)
}

// newPod builds the reader of a member, which is the Pod that mounts and serves the member's volume. The reader has
// none of the member's labels, so no Service, disruption budget or operator selects it.
func (r *Readers) newPod(request *opsv1alpha1.EtcdOpsRequest, member rolloutdiff.Member) *corev1.Pod {
	pod := helperpod.New(metav1.ObjectMeta{
		Namespace: request.Namespace,
		Name:      PodName(request, member.Name),
		Labels:    map[string]string{opsv1alpha1.LabelVolumeReader: string(request.UID)},
		OwnerReferences: []metav1.OwnerReference{{
			APIVersion: opsv1alpha1.GroupVersion.String(),
			Kind:       "EtcdOpsRequest",
			Name:       request.Name,
			UID:        request.UID,
			Controller: new(true),
		}},
	}, podLifetime)

	reader := program.Container(Container, r.Image, "--listen=:"+port, "--data-dir="+dataDirOf(member), r.clientKeyFlag())
	// Only the mount is read-only, and not the volume's source. A storage driver may fail to mount the source read-only
	// while the member has it mounted for writing.
	reader.VolumeMounts = append(reader.VolumeMounts,
		corev1.VolumeMount{Name: dataVolume, MountPath: dataMount, ReadOnly: true})

	memberClaim := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: member.Claim.Name}
	spec := &pod.Spec
	program.Prepare(spec, r.Image)
	spec.Containers = []corev1.Container{reader}
	spec.Volumes = append(spec.Volumes, corev1.Volume{Name: dataVolume, PersistentVolumeClaim: memberClaim})
	spec.SecurityContext = securityContext(member.Pod)
	spec.ImagePullSecrets = slices.Clone(member.Spec.ImagePullSecrets)
	spec.Tolerations = []corev1.Toleration{{Key: corev1.TaintNodeUnschedulable, Operator: corev1.TolerationOpExists}}

	// Only the member's node can mount a ReadWriteOnce volume that is in use. If the member has no node, the scheduler
	// finds a node for the volume.
	if member.Pod != nil {
		spec.NodeName = member.Pod.Spec.NodeName
		spec.Tolerations = append(spec.Tolerations, member.Pod.Spec.Tolerations...)
	} else {
		spec.Tolerations = append(spec.Tolerations, member.Spec.Tolerations...)
	}
	return pod
}

// dataDirOf returns the path of a member's data directory in its reader.
func dataDirOf(member rolloutdiff.Member) string {
	if subPath := member.Annotations[annotationSubPath]; validSubPath.MatchString(subPath) {
		return path.Join(dataMount, subPath)
	}
	return dataMount
}

// Probe returns a Pod with a reader's image and restrictions. Creating that Pod in a dry run shows whether admission
// rewrites the image.
func Probe(namespace, image string) *corev1.Pod {
	container := program.Container(Container, image)
	container.VolumeMounts = nil
	return &corev1.Pod{
		Namespace: namespace, GenerateName: "cozy-etcd-dry-run-",
		Spec: corev1.PodSpec{Containers: []corev1.Container{container}, SecurityContext: securityContext(nil)},
	}
}

func (r *Readers) clientKeyFlag() string { return "--client-key=" + r.identity.Public() }

// securityContext gives a reader the user and groups of the member's Pod, so that it can read the member's files. A
// reader never runs as root. If memberPod is nil, the reader runs as the operator's default user.
func securityContext(memberPod *corev1.Pod) *corev1.PodSecurityContext {
	reader := helperpod.SecurityContext()
	if memberPod == nil {
		return reader
	}

	if ofPod := memberPod.Spec.SecurityContext; ofPod != nil {
		adoptUserAndGroup(reader, ofPod.RunAsUser, ofPod.RunAsGroup)
		// The reader gets no fsGroup, because the kubelet would then change the ownership of the files.
		if ofPod.FSGroup != nil {
			reader.SupplementalGroups = []int64{*ofPod.FSGroup}
		}
	}

	// The settings of the etcd container take precedence over those of its Pod.
	for _, container := range memberPod.Spec.Containers {
		if container.Name == "etcd" && container.SecurityContext != nil {
			adoptUserAndGroup(reader, container.SecurityContext.RunAsUser, container.SecurityContext.RunAsGroup)
		}
	}
	return reader
}

// adoptUserAndGroup sets the user and the group that are not nil. It ignores the user root, because a reader has
// runAsNonRoot set.
func adoptUserAndGroup(reader *corev1.PodSecurityContext, user, group *int64) {
	const rootUID = 0
	if user != nil && *user != rootUID {
		reader.RunAsUser = user
	}
	if group != nil {
		reader.RunAsGroup = group
	}
}
