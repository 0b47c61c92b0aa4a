package stagingclaim

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/helperpod"
)

// The chart's policy etcd-volume-reader admits only the Pod that this file builds. Change them together.
const (
	// port is etcd's, on which a tenant's network policies admit the controller.
	port        = "2379"
	claimsMount = "/staging/"
	// podLifetime ends a writer whose controller is gone.
	podLifetime = time.Hour
)

func podName(job types.UID) string { return backupsv1alpha1.StagingClaimPrefix + string(job) }

// newPod builds the writer. It mounts all claims, because a claim may be bound only once a Pod uses it.
func (c *Claims) newPod(target Target, clientKey string) *corev1.Pod {
	pod := helperpod.New(metadataOf(target, podName(target.Job)), podLifetime)
	spec := &pod.Spec

	program.Prepare(spec, c.Image)
	writer := program.Container("writer", c.Image, "--listen=:"+port, "--dir="+claimsMount+"0", "--client-key="+clientKey)
	for i, claim := range target.Claims {
		name := fmt.Sprint("claim-", i)
		source := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name}
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: name, PersistentVolumeClaim: source})
		writer.VolumeMounts = append(writer.VolumeMounts, corev1.VolumeMount{Name: name, MountPath: fmt.Sprint(claimsMount, i)})
	}
	spec.Containers = []corev1.Container{writer}

	// A new volume belongs to root.
	spec.SecurityContext.FSGroup = new(int64(etcdoperator.User))
	spec.ImagePullSecrets = slices.Clone(target.Cluster.Spec.ImagePullSecrets)
	spec.Tolerations = slices.Clone(target.Cluster.Spec.Tolerations)
	spec.Affinity = affinityFor(target.Cluster)
	return pod
}

// affinityFor keeps the writer on a node that can run the first member, because a local volume ties that member to the
// writer's node. It prefers the node of a current member, whose resources the deletion frees.
func affinityFor(cluster *etcdv1alpha2.EtcdCluster) *corev1.Affinity {
	members := &metav1.LabelSelector{MatchLabels: map[string]string{etcdv1alpha2.LabelCluster: cluster.Name}}
	affinity := &corev1.Affinity{PodAffinity: &corev1.PodAffinity{
		PreferredDuringSchedulingIgnoredDuringExecution: []corev1.WeightedPodAffinityTerm{{
			Weight:          100,
			PodAffinityTerm: corev1.PodAffinityTerm{LabelSelector: members, TopologyKey: corev1.LabelHostname},
		}},
	}}
	if ofMembers := cluster.Spec.Affinity; ofMembers != nil {
		affinity.NodeAffinity = ofMembers.NodeAffinity.DeepCopy()
	}
	return affinity
}
