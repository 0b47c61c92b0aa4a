package specdiff

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// AutoscalerKind is the kind of VerticalPodAutoscalers.
var AutoscalerKind = schema.GroupVersionKind{Group: "autoscaling.k8s.io", Version: "v1", Kind: "VerticalPodAutoscaler"}

// The annotations that a VerticalPodAutoscaler sets on a Pod, at its creation and when it resizes it in place.
const (
	annotationVPAUpdates = "vpaUpdates"
	annotationVPAInPlace = "vpaInPlaceUpdated"
)

// ActiveAutoscaler describes the VerticalPodAutoscaler that has changed the resources of a member's Pod, or returns "".
// Rolling out spec.resources would then be in vain. An autoscaler that merely exists may never act on these Pods.
func ActiveAutoscaler(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, members []Member) (string, error) {
	if !slices.ContainsFunc(members, Member.autoscaled) {
		return "", nil
	}
	return Autoscaler(ctx, reader, cluster)
}

// autoscaled reports whether a VerticalPodAutoscaler has changed the resources of the member's Pod. Its annotation alone
// does not show that, so the resources must also differ from the member's spec.
func (m Member) autoscaled() bool {
	c := m.container()
	if c == nil {
		return false
	}
	annotated := m.Pod.Annotations[annotationVPAUpdates] != "" || m.Pod.Annotations[annotationVPAInPlace] != ""
	unchanged := has(c.Resources.Requests, requests(m.Spec.Resources)) && has(c.Resources.Limits, m.Spec.Resources.Limits)
	return annotated && !unchanged
}

// Autoscaler describes the VerticalPodAutoscaler that may change the cluster's resources, or returns "" if there is none.
func Autoscaler(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster) (string, error) {
	list := apis.UnstructuredList(AutoscalerKind)
	err := reader.List(ctx, list, client.InNamespace(cluster.Namespace))
	if meta.IsNoMatchError(err) || apierrors.IsNotFound(err) {
		return "", nil
	}
	for _, vpa := range list.Items {
		kind, _, _ := unstructured.NestedString(vpa.Object, "spec", "targetRef", "kind")
		name, _, _ := unstructured.NestedString(vpa.Object, "spec", "targetRef", "name")
		mode, _, _ := unstructured.NestedString(vpa.Object, "spec", "updatePolicy", "updateMode")
		if kind == "EtcdCluster" && name == cluster.Name && mode != "Off" {
			return fmt.Sprintf("VerticalPodAutoscaler %q (mode %s)", vpa.GetName(), cmp.Or(mode, "Auto")), nil
		}
	}
	return "", err
}
