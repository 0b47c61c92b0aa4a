package gitops

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// part is a group of spec fields that are written to the EtcdCluster together.
type part struct {
	// field is the name of a top-level field of the spec. It is empty for the part that collects all other fields.
	field string
	// requestType is the type of the request that rolls the part out to running members, or empty if there is none.
	requestType opsv1alpha1.Type
	// value extracts the part from a spec, for comparison.
	value func(etcdv1alpha2.EtcdClusterSpec) any
}

// bootstrapField belongs to no part. The operator reads it only once, and a restore changes it.
const bootstrapField = "bootstrap"

// parts lists the parts in rollout order. The first part affects no running member. The volume and the resources come
// before the options, because options such as the quota depend on them. The version is last.
var parts = []part{
	{
		value: otherFields,
	},
	{
		field:       "storage",
		requestType: opsv1alpha1.VolumeExpansion,
		value:       func(spec etcdv1alpha2.EtcdClusterSpec) any { return spec.Storage },
	},
	{
		field:       "resources",
		requestType: opsv1alpha1.VerticalScaling,
		value:       func(spec etcdv1alpha2.EtcdClusterSpec) any { return spec.Resources },
	},
	{
		field:       "options",
		requestType: opsv1alpha1.Reconfigure,
		value:       func(spec etcdv1alpha2.EtcdClusterSpec) any { return spec.Options },
	},
	{
		field: "replicas",
		value: func(spec etcdv1alpha2.EtcdClusterSpec) any { return spec.Replicas },
	},
	{
		field:       "version",
		requestType: opsv1alpha1.UpdateVersion,
		value:       func(spec etcdv1alpha2.EtcdClusterSpec) any { return spec.Version },
	},
}

// otherFields returns the fields that have no part of their own, except for bootstrap.
func otherFields(spec etcdv1alpha2.EtcdClusterSpec) any {
	spec.Storage = etcdv1alpha2.StorageSpec{}
	spec.Resources = corev1.ResourceRequirements{}
	spec.Options = nil
	spec.Replicas = nil
	spec.Version = ""
	spec.Bootstrap = nil
	return spec
}

// partsAfter returns the parts that follow a part in rollout order.
func partsAfter(p part) []part {
	for i := range parts {
		if parts[i].field == p.field {
			return parts[i+1:]
		}
	}
	return nil
}

// sameSpec compares specs by value, regardless of spelling.
func sameSpec(a, b etcdv1alpha2.EtcdClusterSpec) bool {
	for _, p := range parts {
		if !p.sameIn(a, b) {
			return false
		}
	}
	return true
}

// sameIn reports whether the part has the same value in two specs.
func (p part) sameIn(a, b etcdv1alpha2.EtcdClusterSpec) bool {
	return equality.Semantic.DeepEqual(p.value(a), p.value(b))
}

// String names the part in messages.
func (p part) String() string {
	if p.field == "" {
		return "the fields that need no rollout"
	}
	return "spec." + p.field
}

// includes reports whether a top-level field of the spec belongs to the part.
func (p part) includes(field string) bool {
	if p.field != "" {
		return field == p.field
	}
	for _, other := range parts {
		if other.field == field {
			return false
		}
	}
	return field != bootstrapField
}

// copyFields replaces the part's fields in one cluster with those of another.
func (p part) copyFields(from, to *unstructured.Unstructured) error {
	source, _, _ := unstructured.NestedMap(from.Object, "spec")
	target, _, _ := unstructured.NestedMap(to.Object, "spec")
	for field := range target {
		if p.includes(field) {
			delete(target, field)
		}
	}
	for field, value := range source {
		if p.includes(field) {
			target[field] = value
		}
	}
	return unstructured.SetNestedMap(to.Object, target, "spec")
}

// replaceSpec sets the spec of an unstructured cluster to the spec of an Etcd, except for bootstrap. typed is the same
// cluster in typed form. If the Etcd omits a field that the Go type knows, the field is removed. Fields that the Go
// type does not know are kept.
func replaceSpec(cluster *unstructured.Unstructured, typed *etcdv1alpha2.EtcdCluster, etcdSpec map[string]any) error {
	knownFields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&typed.Spec)
	if err != nil {
		return err
	}

	spec, _, _ := unstructured.NestedMap(cluster.Object, "spec")
	for field := range knownFields {
		if field != bootstrapField {
			delete(spec, field)
		}
	}
	for field, value := range etcdSpec {
		if field != bootstrapField {
			spec[field] = value
		}
	}
	return unstructured.SetNestedMap(cluster.Object, spec, "spec")
}
