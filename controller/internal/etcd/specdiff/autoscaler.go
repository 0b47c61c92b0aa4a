package specdiff

import (
	"cmp"
	"context"
	"fmt"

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

// Autoscaler describes the VerticalPodAutoscaler that manages the cluster's resources, or returns "" if there is none. The values that
// it sets would otherwise look like a permanent difference from the spec.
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
