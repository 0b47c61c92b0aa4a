package etcdoperator

import (
	"cmp"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// MemberClaim returns the claim that the operator would create for a member, for a dry run.
func MemberClaim(member *etcdv1alpha2.EtcdMember) *corev1.PersistentVolumeClaim {
	storage := member.Spec.Storage.DeepCopy()
	claim := &corev1.PersistentVolumeClaim{
		ObjectMeta: memberMetadata(member),
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			StorageClassName: storage.StorageClassName,
			Resources: corev1.VolumeResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceStorage: storage.Size},
			},
		},
	}
	claim.Name = claimName(member)
	return claim
}

func claimName(member *etcdv1alpha2.EtcdMember) string { return "data-" + member.Name }

// Services returns the Services that the operator would create for a cluster, for a dry run.
func Services(cluster *etcdv1alpha2.EtcdCluster) []*corev1.Service {
	headless := service(cluster, cluster.Name)
	headless.Spec.ClusterIP = corev1.ClusterIPNone
	headless.Spec.PublishNotReadyAddresses = true
	headless.Spec.Ports = append(headless.Spec.Ports, corev1.ServicePort{Name: "peer", Port: peerPort})
	return []*corev1.Service{headless, service(cluster, cluster.Name+"-client")}
}

func service(cluster *etcdv1alpha2.EtcdCluster, name string) *corev1.Service {
	metadata := ownedMetadata("EtcdCluster", cluster, cluster.Name, cluster.Spec.AdditionalMetadata)
	metadata.Name = name
	return &corev1.Service{
		ObjectMeta: metadata,
		Spec: corev1.ServiceSpec{
			Selector: map[string]string{etcdv1alpha2.LabelCluster: cluster.Name},
			Ports:    []corev1.ServicePort{{Name: "client", Port: clientPort}},
		},
	}
}

// memberMetadata returns the metadata that a member's Pod and claim share.
func memberMetadata(member *etcdv1alpha2.EtcdMember) metav1.ObjectMeta {
	metadata := ownedMetadata("EtcdMember", member, member.Spec.ClusterName, member.Spec.AdditionalMetadata)
	metadata.Labels["app.kubernetes.io/component"] = member.Name
	return metadata
}

// ownedMetadata returns the metadata that the operator gives the objects of a cluster. It omits blockOwnerDeletion, for
// which the admission plugin OwnerReferencesPermissionEnforcement would require another permission.
func ownedMetadata(
	ownerKind string, owner metav1.Object, cluster string, additional *etcdv1alpha2.AdditionalMetadata,
) metav1.ObjectMeta {
	extra := ptr.Deref(additional.DeepCopy(), etcdv1alpha2.AdditionalMetadata{})
	for _, set := range []map[string]string{extra.Labels, extra.Annotations} {
		maps.DeleteFunc(set, func(key, _ string) bool { return strings.HasPrefix(key, reservedPrefix) })
	}

	own := labels.Set{
		"app.kubernetes.io/name":     "etcd",
		"app.kubernetes.io/instance": cluster,
		etcdv1alpha2.LabelManagedBy:  etcdv1alpha2.ManagedByOperator,
		etcdv1alpha2.LabelCluster:    cluster,
	}
	return metav1.ObjectMeta{
		Namespace:   owner.GetNamespace(),
		Labels:      labels.Merge(extra.Labels, own),
		Annotations: extra.Annotations,
		OwnerReferences: []metav1.OwnerReference{{
			APIVersion: etcdv1alpha2.GroupVersion.String(),
			Kind:       ownerKind,
			Name:       owner.GetName(),
			UID:        cmp.Or(owner.GetUID(), "new"),
			Controller: new(true),
		}},
	}
}
