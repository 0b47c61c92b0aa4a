package cozystack

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// State is the state of an etcd application.
type State string

// States of an application. Only an application that is InUse needs backups.
const (
	Gone         State = "Gone"   // neither an EtcdCluster nor a HelmRelease has its name
	ScaledToZero State = "Parked" // its EtcdCluster has zero replicas
	InUse        State = "InUse"
)

// StateOf returns the state of an application, from the EtcdCluster with its name. If there is no such cluster and
// checkRelease is true, a HelmRelease with that name also counts as InUse.
func StateOf(ctx context.Context, r client.Reader, key client.ObjectKey, checkRelease bool) (State, error) {
	cluster := etcdv1alpha2.WholeCluster()
	// If the cluster is not found, the object stays empty, and an empty cluster does not count as scaled to zero.
	err := r.Get(ctx, key, cluster)
	if apierrors.IsNotFound(err) && checkRelease {
		err = r.Get(ctx, key, fluxv2.WholeRelease())
	}
	switch {
	case apierrors.IsNotFound(err):
		return Gone, nil
	case err != nil:
		return "", fmt.Errorf("look for application %s: %w", key, err)
	case etcdv1alpha2.Parked(cluster):
		return ScaledToZero, nil
	}
	return InUse, nil
}

// leftoverKinds are the kinds that the operator creates for a cluster, each with the kind of its owner. The cluster's
// label alone is not enough, because the Pods of snapshot Jobs and the chart's Service have it too.
var leftoverKinds = []struct {
	kind  schema.GroupVersionKind
	owner string
}{
	{kind: etcdv1alpha2.GroupVersion.WithKind("EtcdMember"), owner: "EtcdCluster"},
	{kind: corev1.SchemeGroupVersion.WithKind("Pod"), owner: "EtcdMember"},
	{kind: corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"), owner: "EtcdMember"},
	{kind: corev1.SchemeGroupVersion.WithKind("Service"), owner: "EtcdCluster"},
	{kind: policyv1.SchemeGroupVersion.WithKind("PodDisruptionBudget"), owner: "EtcdCluster"},
}

// Leftovers lists the remaining objects of a deleted cluster.
func Leftovers(
	ctx context.Context,
	r client.Reader,
	key client.ObjectKey,
) (left []*metav1.PartialObjectMetadata, err error) {
	for _, leftover := range leftoverKinds {
		list := apis.MetadataList(leftover.kind)
		labels := client.MatchingLabels{etcdv1alpha2.LabelCluster: key.Name}
		if err := r.List(ctx, list, client.InNamespace(key.Namespace), labels); err != nil {
			return nil, fmt.Errorf("list leftover objects of kind %s: %w", leftover.kind.Kind, err)
		}

		for i := range list.Items {
			object := &list.Items[i]
			owner := metav1.GetControllerOf(object)
			if owner != nil && owner.Kind == leftover.owner {
				object.SetGroupVersionKind(leftover.kind)
				left = append(left, object)
			}
		}
	}
	return left, nil
}
