package cozystack

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utiljson "k8s.io/apimachinery/pkg/util/json"
)

// DefaultReplicas is the number of API servers of a Kubernetes application whose values name none.
const DefaultReplicas = 2

// ReplicasIn returns the number of API servers in the values of a Kubernetes application, or nil.
func ReplicasIn(values []byte) *int64 {
	var decoded map[string]any
	// Values that cannot be decoded name no number.
	_ = utiljson.Unmarshal(values, &decoded)
	replicas, found, _ := unstructured.NestedInt64(decoded, "controlPlane", "replicas")
	if !found {
		return nil
	}
	return &replicas
}

// SetReplicas sets the number of API servers of a Kubernetes application. With nil, Cozystack's default applies.
func SetReplicas(application *unstructured.Unstructured, replicas *int64) error {
	if replicas != nil {
		return unstructured.SetNestedField(application.Object, *replicas, "spec", "controlPlane", "replicas")
	}
	unstructured.RemoveNestedField(application.Object, "spec", "controlPlane", "replicas")
	if rest, _, _ := unstructured.NestedMap(application.Object, "spec", "controlPlane"); len(rest) == 0 {
		unstructured.RemoveNestedField(application.Object, "spec", "controlPlane")
	}
	return nil
}
