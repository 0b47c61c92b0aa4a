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

// part of a spec that is written at once.
type part struct {
	field string           // empty: all that has no part of its own
	what  opsv1alpha1.Type // of the request that brings it to running members; empty where none is needed
	of    func(etcdv1alpha2.EtcdClusterSpec) any
}

// parts in the order in which they are written. The first touches no running member. The volume comes before the quota that fits it, memory before options that want
// more of it, and the version is the last.
var parts = []part{
	{"", "", rest},
	{"storage", opsv1alpha1.VolumeExpansion, func(s etcdv1alpha2.EtcdClusterSpec) any { return s.Storage }},
	{"resources", opsv1alpha1.VerticalScaling, func(s etcdv1alpha2.EtcdClusterSpec) any { return s.Resources }},
	{"options", opsv1alpha1.Reconfigure, func(s etcdv1alpha2.EtcdClusterSpec) any { return s.Options }},
	{"replicas", "", func(s etcdv1alpha2.EtcdClusterSpec) any { return s.Replicas }},
	{"version", opsv1alpha1.UpdateVersion, func(s etcdv1alpha2.EtcdClusterSpec) any { return s.Version }},
}

// rest is what has no part of its own. The source of the first data is read once, and a restore has put another one there.
func rest(s etcdv1alpha2.EtcdClusterSpec) any {
	s.Storage, s.Resources, s.Options, s.Replicas, s.Version, s.Bootstrap = etcdv1alpha2.StorageSpec{}, corev1.ResourceRequirements{}, nil, nil, "", nil
	return s
}

// sameSpec compares values, and not how they are written.
func sameSpec(a, b etcdv1alpha2.EtcdClusterSpec) bool {
	return !slices.ContainsFunc(parts, func(one part) bool { return !one.same(a, b) })
}

func (one part) same(a, b etcdv1alpha2.EtcdClusterSpec) bool {
	return equality.Semantic.DeepEqual(one.of(a), one.of(b))
}

func (one part) String() string {
	if one.field == "" {
		return "what reaches no running member"
	}
	return "spec." + one.field
}

// owns tells whether a field of the spec belongs to the part.
func (one part) owns(field string) bool {
	if one.field != "" {
		return field == one.field
	}
	return field != "bootstrap" && !slices.ContainsFunc(parts, func(other part) bool { return other.field == field })
}

// copy makes the fields of a part in one cluster what they are in another.
func (one part) copy(from, to *unstructured.Unstructured) error {
	source, _, _ := unstructured.NestedMap(from.Object, "spec")
	spec, _, _ := unstructured.NestedMap(to.Object, "spec")
	maps.DeleteFunc(spec, func(field string, _ any) bool { return one.owns(field) })
	maps.DeleteFunc(source, func(field string, _ any) bool { return !one.owns(field) })
	maps.Copy(spec, source)
	return unstructured.SetNestedMap(to.Object, spec, "spec")
}

// replaceSpec gives a cluster the spec of an Etcd. What the Etcd leaves out goes, but for fields that its type does not know.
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
