package gitops

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// part is a group of spec fields that are written to the EtcdCluster together.
type part struct {
	field       string           // empty for all fields that have no part of their own
	requestType opsv1alpha1.Type // of the request that rolls it out, if it needs one
	value       func(etcdv1alpha2.EtcdClusterSpec) any
}

// parts lists the parts in rollout order. The first affects no running member. The volume and the resources come before options such as
// the quota that depend on them, and the version is last.
var parts = []part{
	{"", "", otherFields},
	{"storage", opsv1alpha1.VolumeExpansion, func(s etcdv1alpha2.EtcdClusterSpec) any { return s.Storage }},
	{"resources", opsv1alpha1.VerticalScaling, func(s etcdv1alpha2.EtcdClusterSpec) any { return s.Resources }},
	{"options", opsv1alpha1.Reconfigure, func(s etcdv1alpha2.EtcdClusterSpec) any { return s.Options }},
	{"replicas", "", func(s etcdv1alpha2.EtcdClusterSpec) any { return s.Replicas }},
	{"version", opsv1alpha1.UpdateVersion, func(s etcdv1alpha2.EtcdClusterSpec) any { return s.Version }},
}

// otherFields returns the fields that have no part of their own. It omits bootstrap, which is read only once and which a restore
// changes.
func otherFields(s etcdv1alpha2.EtcdClusterSpec) any {
	s.Storage, s.Resources = etcdv1alpha2.StorageSpec{}, corev1.ResourceRequirements{}
	s.Options, s.Replicas, s.Version, s.Bootstrap = nil, nil, "", nil
	return s
}

// sameSpec compares specs by value, regardless of spelling.
func sameSpec(a, b etcdv1alpha2.EtcdClusterSpec) bool {
	return !slices.ContainsFunc(parts, func(pt part) bool { return !pt.same(a, b) })
}

func (pt part) same(a, b etcdv1alpha2.EtcdClusterSpec) bool {
	return equality.Semantic.DeepEqual(pt.value(a), pt.value(b))
}

func (pt part) String() string {
	if pt.field == "" {
		return "the fields that need no rollout"
	}
	return "spec." + pt.field
}

// owns reports whether a field of the spec belongs to the part.
func (pt part) owns(field string) bool {
	if pt.field != "" {
		return field == pt.field
	}
	return field != "bootstrap" && !slices.ContainsFunc(parts, func(other part) bool { return other.field == field })
}

// copy copies the part's fields from one cluster to another.
func (pt part) copy(from, to *unstructured.Unstructured) error {
	source, _, _ := unstructured.NestedMap(from.Object, "spec")
	spec, _, _ := unstructured.NestedMap(to.Object, "spec")
	maps.DeleteFunc(spec, func(field string, _ any) bool { return pt.owns(field) })
	maps.DeleteFunc(source, func(field string, _ any) bool { return !pt.owns(field) })
	maps.Copy(spec, source)
	return unstructured.SetNestedMap(to.Object, spec, "spec")
}

// replaceSpec sets a cluster's spec to that of an Etcd. Fields that the Etcd omits are removed, unless the Go type does not know them.
func replaceSpec(u *unstructured.Unstructured, cluster *etcdv1alpha2.EtcdCluster, spec map[string]any) error {
	known, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&cluster.Spec)
	if err != nil {
		return err
	}
	now, _, _ := unstructured.NestedMap(u.Object, "spec")
	for field := range known {
		if field != "bootstrap" {
			delete(now, field)
		}
	}
	for field, value := range spec {
		if field != "bootstrap" {
			now[field] = value
		}
	}
	return unstructured.SetNestedMap(u.Object, now, "spec")
}
