package v1alpha2

import (
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// WholeCluster returns an empty unstructured EtcdCluster, which preserves fields that this package does not know. All
// watches and cached reads of EtcdClusters use it, so that they share one cache.
func WholeCluster() *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(GroupVersion.WithKind("EtcdCluster"))
	return u
}

// Parked reports whether an unstructured EtcdCluster is scaled to zero.
func Parked(u *unstructured.Unstructured) bool {
	replicas, found, err := unstructured.NestedInt64(u.Object, "spec", "replicas")
	if err != nil {
		return false
	}
	return found && replicas == 0
}

// ClusterOf converts an unstructured EtcdCluster to the typed form.
func ClusterOf(u *unstructured.Unstructured) (*EtcdCluster, error) {
	c := &EtcdCluster{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, c); err != nil {
		return nil, fmt.Errorf("read EtcdCluster %q: %w", u.GetName(), err)
	}
	return c, nil
}
