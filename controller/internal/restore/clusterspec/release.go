package clusterspec

import (
	"cmp"
	"fmt"
	"reflect"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// RaiseCapacity gives a cluster the volume size, quota and memory of a release's cluster, where both set them and the
// release's are larger. released may be nil.
func RaiseCapacity(cluster, released map[string]any) {
	raise(cluster, released, "spec", "storage", "size")
	raise(cluster, released, "spec", "options", "quotaBackendBytes")
	raise(cluster, released, "spec", "resources", "limits", "memory")

	limit, limited := quantityAt(cluster, "spec", "resources", "limits", "memory")
	request, _ := quantityAt(released, "spec", "resources", "requests", "memory")
	if !limited || request.Cmp(limit) <= 0 {
		raise(cluster, released, "spec", "resources", "requests", "memory")
	}
}

func raise(cluster, released map[string]any, path ...string) {
	current, set := quantityAt(cluster, path...)
	wanted, _ := quantityAt(released, path...)
	if set && wanted.Cmp(current) > 0 {
		value, _, _ := unstructured.NestedFieldNoCopy(released, path...)
		_ = unstructured.SetNestedField(cluster, value, path...) // This cannot fail, because the field exists.
	}
}

// quantityAt returns a field that holds a quantity or a number, or else zero and false.
func quantityAt(object map[string]any, path ...string) (resource.Quantity, bool) {
	value, _, _ := unstructured.NestedFieldNoCopy(object, path...)
	quantity, err := resource.ParseQuantity(fmt.Sprint(value))
	return quantity, err == nil
}

// Differences names the fields of the spec in which two clusters differ, such as "spec.version".
func Differences(a, b map[string]any) []string {
	specA := normalizedSpec(a)
	specB := normalizedSpec(b)
	var fields []string
	for _, name := range sets.List(sets.KeySet(specA).Union(sets.KeySet(specB))) {
		if !reflect.DeepEqual(specA[name], specB[name]) {
			fields = append(fields, "spec."+name)
		}
	}
	return fields
}

// normalizedSpec returns a spec with the API server's defaults, and with one spelling of each quantity. It returns nil
// if the spec is invalid.
func normalizedSpec(cluster map[string]any) map[string]any {
	typed, err := etcdv1alpha2.ClusterOf(&unstructured.Unstructured{Object: cluster})
	if err != nil {
		return nil
	}
	spec := &typed.Spec
	spec.Replicas = cmp.Or(spec.Replicas, new(int32(etcdv1alpha2.DefaultReplicas)))
	spec.ProgressDeadlineSeconds = cmp.Or(spec.ProgressDeadlineSeconds, new(int32(defaultDeadlineSeconds)))
	normalized, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(spec)
	return normalized
}
