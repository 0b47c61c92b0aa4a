package downloadcheck

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/helperpod"
)

// The chart's policy etcd-volume-reader admits only the Pod that this file builds. Change them together.
const (
	containerName = "check"
	// podLifetime ends a Pod whose controller is gone.
	podLifetime = 2 * Limit
	// operatorPrefix begins the names of the operator's labels, by which it selects voters.
	operatorPrefix = "etcd-operator.cozystack.io/"
)

// memberLabels identify a member to Services, disruption budgets, affinities and monitors. The check's Pod gets neither
// these labels nor those with operatorPrefix, except for the cluster label.
var memberLabels = []string{
	"app.kubernetes.io/name",
	"app.kubernetes.io/instance",
	"app.kubernetes.io/component",
	etcdv1alpha2.LabelManagedBy,
}

// Target is the download to try.
type Target struct {
	// Owner is the RestoreJob or the EtcdOpsRequest that needs the result.
	Owner metav1.OwnerReference
	// Cluster is the EtcdCluster as it would be recreated.
	Cluster *etcdv1alpha2.EtcdCluster
	Object  location.Source
}

// PodName returns the name of the Pod of a RestoreJob or an EtcdOpsRequest.
func PodName(owner types.UID) string { return "download-check-" + string(owner) }

// belongsTo reports whether a Pod has the labels and the owner that newPod gives it.
func belongsTo(pod *corev1.Pod, owner types.UID) bool {
	hasLabels := pod.Labels[backupsv1alpha1.LabelDownloadCheck] == string(owner) &&
		pod.Labels[etcdv1alpha2.LabelCluster] != ""
	isOwner := func(reference metav1.OwnerReference) bool { return reference.UID == owner }
	return hasLabels && slices.ContainsFunc(pod.OwnerReferences, isOwner)
}

// Downloads reports whether a Pod tries the download of the object with this key.
func Downloads(pod *corev1.Pod, key string) bool {
	return slices.Contains(pod.Spec.Containers[0].Env, corev1.EnvVar{Name: envKey, Value: key})
}

// newPod builds the Pod of a check, which runs where the given Pod of a member would. The chart's policy etcd-store-ca
// adds the CA bundle, as it does for a member.
func (c *Checker) newPod(target Target, member *corev1.Pod) *corev1.Pod {
	// With BlockOwnerDeletion, the controller would need the permission to update the owner's finalizers.
	owner := target.Owner
	owner.BlockOwnerDeletion = nil

	// Nothing sets this condition, so the Pod never becomes ready and gets no etcd traffic. The operator's client
	// Service selects all Pods with the cluster label, but uses only the ready ones. The headless Service lists the Pod
	// regardless, as it does a snapshot's Pod.
	neverReady := corev1.PodReadinessGate{ConditionType: backupsv1alpha1.LabelDownloadCheck}

	pod := helperpod.New(metav1.ObjectMeta{
		Namespace:       target.Cluster.Namespace,
		Name:            PodName(owner.UID),
		Labels:          podLabels(target, member),
		Annotations:     podAnnotations(member),
		OwnerReferences: []metav1.OwnerReference{owner},
	}, podLifetime)
	pod.Spec.Containers = []corev1.Container{c.newContainer(target.Object)}
	pod.Spec.ReadinessGates = []corev1.PodReadinessGate{neverReady}
	addStoreTLS(pod, target.Object.TLS)
	placeLike(pod, member, target.Cluster)
	return pod
}

// podLabels returns the labels by which network policies select a member: the cluster label, the additional labels of
// the EtcdCluster, and those that admission adds.
func podLabels(target Target, member *corev1.Pod) map[string]string {
	labels := map[string]string{}
	maps.Copy(labels, member.Labels)
	maps.DeleteFunc(labels, func(name, _ string) bool {
		identifiesMember := strings.HasPrefix(name, operatorPrefix) || slices.Contains(memberLabels, name)
		return identifiesMember || name == opsv1alpha1.LabelVolumeReader
	})

	labels[etcdv1alpha2.LabelCluster] = target.Cluster.Name
	labels[backupsv1alpha1.LabelDownloadCheck] = string(target.Owner.UID)
	return labels
}

func (c *Checker) newContainer(object location.Source) corev1.Container {
	check := helperpod.Container(containerName, c.Image, Command, "--result-file="+corev1.TerminationMessagePathDefault)
	check.Env = []corev1.EnvVar{
		{Name: envEndpoint, Value: object.Endpoint},
		{Name: envBucket, Value: object.Bucket},
		{Name: envKey, Value: object.Key},
		{Name: envRegion, Value: object.Region},
		{Name: envPathStyle, Value: strconv.FormatBool(object.ForcePathStyle)},
		variableFromSecret(object.CredentialsSecretName, etcdv1alpha2.AccessKeyIDKey),
		variableFromSecret(object.CredentialsSecretName, etcdv1alpha2.SecretAccessKeyKey),
	}
	// These are the resources of the operator's restore container, so a LimitRange treats both alike.
	check.Resources.Requests = corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse("50m"),
		corev1.ResourceMemory: resource.MustParse("64Mi"),
	}
	return check
}

// addStoreTLS makes the Pod verify the store's certificate as a member with these settings does.
func addStoreTLS(pod *corev1.Pod, settings backupstrategy.StoreTLS) {
	check := &pod.Spec.Containers[0]
	if settings.AlwaysSkipsVerify() {
		check.Env = append(check.Env, corev1.EnvVar{Name: envSkipVerify, Value: "true"})
	}
	if settings.CASecretName == "" {
		return
	}

	const volume, directory, file = "strategy-ca", "/etc/cozy-etcd/strategy-ca", "ca.crt"
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: volume, Secret: &corev1.SecretVolumeSource{
		SecretName: settings.CASecretName,
		Items:      []corev1.KeyToPath{{Key: settings.CASecretKey, Path: file}},
	}})
	check.VolumeMounts = append(check.VolumeMounts, corev1.VolumeMount{Name: volume, MountPath: directory, ReadOnly: true})
	check.Env = append(check.Env, corev1.EnvVar{Name: envCAFile, Value: directory + "/" + file})
}

func variableFromSecret(secret, key string) corev1.EnvVar {
	selector := &corev1.SecretKeySelector{Name: secret, Key: key}
	return corev1.EnvVar{Name: key, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: selector}}
}
