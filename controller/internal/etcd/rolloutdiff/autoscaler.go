package rolloutdiff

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

const (
	// annotationVPAUpdates is set by a VerticalPodAutoscaler when a Pod is created.
	annotationVPAUpdates = "vpaUpdates"
	// annotationVPAInPlace is set by a VerticalPodAutoscaler when it resizes a Pod in place.
	annotationVPAInPlace = "vpaInPlaceUpdated"
)

// ActiveAutoscaler describes the VerticalPodAutoscaler that has changed the resources of a member's Pod, or returns "".
// Such an autoscaler would undo a rollout of spec.resources. An autoscaler that merely exists is not reported, because
// it may never act on these Pods.
func ActiveAutoscaler(
	ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, members []Member,
) (string, error) {
	if !slices.ContainsFunc(members, Member.autoscaled) {
		return "", nil
	}
	return Autoscaler(ctx, reader, cluster)
}

// autoscaled reports whether a VerticalPodAutoscaler has changed the resources of the member's Pod. The autoscaler's
// annotation alone does not show a change, so the resources must also differ from the member's spec.
func (m Member) autoscaled() bool {
	container := m.container()
	if container == nil {
		return false
	}

	annotated := m.Pod.Annotations[annotationVPAUpdates] != "" || m.Pod.Annotations[annotationVPAInPlace] != ""
	// A request that the spec leaves out equals the limit, and the autoscaler may have changed such a request too.
	sameRequests := containsAmounts(container.Resources.Requests, effectiveRequests(m.Spec.Resources))
	sameLimits := containsAmounts(container.Resources.Limits, m.Spec.Resources.Limits)
	unchanged := sameRequests && sameLimits
	return annotated && !unchanged
}

// Autoscaler describes the VerticalPodAutoscaler that may change the cluster's resources, or returns "" if there is
// none.
func Autoscaler(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster) (string, error) {
	list := apis.UnstructuredList(AutoscalerKind)
	err := reader.List(ctx, list, client.InNamespace(cluster.Namespace))
	if notInstalled := meta.IsNoMatchError(err) || apierrors.IsNotFound(err); notInstalled {
		return "", nil
	}
	if err != nil {
		return "", err
	}

	for _, vpa := range list.Items {
		kind, _, _ := unstructured.NestedString(vpa.Object, "spec", "targetRef", "kind")
		name, _, _ := unstructured.NestedString(vpa.Object, "spec", "targetRef", "name")
		mode, _, _ := unstructured.NestedString(vpa.Object, "spec", "updatePolicy", "updateMode")
		targetsCluster := kind == "EtcdCluster" && name == cluster.Name
		if targetsCluster && mode != "Off" {
			return fmt.Sprintf("VerticalPodAutoscaler %q (mode %s)", vpa.GetName(), cmp.Or(mode, "Auto")), nil
		}
	}
	return "", nil
}
