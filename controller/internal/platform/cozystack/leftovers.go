package cozystack

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// leftoverKinds are what the operator makes for a cluster, with the kind that controls each. The Pods of snapshot Jobs and the Service that the chart makes
// carry the same label, but have another controller or none.
var leftoverKinds = []struct {
	kind  schema.GroupVersionKind
	owner string
}{
	{etcdv1alpha2.GroupVersion.WithKind("EtcdMember"), "EtcdCluster"},
	{corev1.SchemeGroupVersion.WithKind("Pod"), "EtcdMember"},
	{corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"), "EtcdMember"},
	{corev1.SchemeGroupVersion.WithKind("Service"), "EtcdCluster"},
	{policyv1.SchemeGroupVersion.WithKind("PodDisruptionBudget"), "EtcdCluster"},
}

// Leftovers lists what is left of a cluster that was deleted.
func Leftovers(ctx context.Context, r client.Reader, key client.ObjectKey) (left []*metav1.PartialObjectMetadata, err error) {
	for _, k := range leftoverKinds {
		list := &metav1.PartialObjectMetadataList{}
		list.SetGroupVersionKind(k.kind.GroupVersion().WithKind(k.kind.Kind + "List"))
		if err := r.List(ctx, list, client.InNamespace(key.Namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: key.Name}); err != nil {
			return nil, fmt.Errorf("list what is left of kind %s: %w", k.kind.Kind, err)
		}
		for i := range list.Items {
			o := &list.Items[i]
			if c := metav1.GetControllerOf(o); c != nil && c.Kind == k.owner {
				o.SetGroupVersionKind(k.kind)
				left = append(left, o)
			}
		}
	}
	return left, nil
}
