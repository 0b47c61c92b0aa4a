package specdiff

import (
	"fmt"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
)

// Scalable is a field of the spec that an EtcdAutoscaler can own.
type Scalable struct {
	Name, Path string
	// Bytes returns the value of the field.
	Bytes func(etcdv1alpha2.EtcdClusterSpec) int64
	// Set gives a spec the field of a running cluster, with the given value. A size is never lowered.
	Set func(spec *etcdv1alpha2.EtcdClusterSpec, running etcdv1alpha2.EtcdClusterSpec, bytes int64)
}

// The fields that an EtcdAutoscaler can own.
var (
	ScalableSize = Scalable{
		gitopsv1alpha1.FieldSize, "spec.storage.size", func(s etcdv1alpha2.EtcdClusterSpec) int64 { return s.Storage.Size.Value() }, setSize,
	}
	ScalableQuota = Scalable{
		gitopsv1alpha1.FieldQuota, "spec.options.quotaBackendBytes",
		func(s etcdv1alpha2.EtcdClusterSpec) int64 { return Quota(s.Options) }, setQuota,
	}
	ScalableMemory = Scalable{
		gitopsv1alpha1.FieldMemory, "spec.resources.limits.memory",
		func(s etcdv1alpha2.EtcdClusterSpec) int64 { return s.Resources.Limits.Memory().Value() }, setMemory,
	}
	Scalables = []Scalable{ScalableSize, ScalableQuota, ScalableMemory}
)

// Key returns the canonical form of the field. It is stored, and charts/etcd reads it, so it must not change.
func (f Scalable) Key(spec etcdv1alpha2.EtcdClusterSpec) string {
	if f.Name == gitopsv1alpha1.FieldMemory {
		requested := requests(spec.Resources)
		return fmt.Sprintf("%d/%d", f.Bytes(spec), requested.Memory().Value())
	}
	return strconv.FormatInt(f.Bytes(spec), 10)
}

func setSize(spec *etcdv1alpha2.EtcdClusterSpec, running etcdv1alpha2.EtcdClusterSpec, bytes int64) {
	if spec.Storage.Size = running.Storage.Size; bytes > running.Storage.Size.Value() {
		spec.Storage.Size = *resource.NewQuantity(bytes, resource.BinarySI)
	}
}

func setQuota(spec *etcdv1alpha2.EtcdClusterSpec, _ etcdv1alpha2.EtcdClusterSpec, bytes int64) {
	if spec.Options == nil {
		spec.Options = &etcdv1alpha2.EtcdOptions{}
	}
	spec.Options.QuotaBackendBytes = &bytes
}

// setMemory changes the request by as much as the limit, unless nothing would be left of it.
func setMemory(spec *etcdv1alpha2.EtcdClusterSpec, running etcdv1alpha2.EtcdClusterSpec, bytes int64) {
	added := bytes - running.Resources.Limits.Memory().Value()
	set := func(to *corev1.ResourceList, from corev1.ResourceList) {
		delete(*to, corev1.ResourceMemory)
		amount, found := from[corev1.ResourceMemory]
		if !found {
			return
		}
		if changed := amount.Value() + added; added != 0 && changed > 0 {
			amount = *resource.NewQuantity(changed, resource.BinarySI)
		} else if amount.CmpInt64(bytes) > 0 {
			amount = *resource.NewQuantity(bytes, resource.BinarySI)
		}
		if *to == nil {
			*to = corev1.ResourceList{}
		}
		(*to)[corev1.ResourceMemory] = amount
	}
	set(&spec.Resources.Limits, running.Resources.Limits)
	set(&spec.Resources.Requests, running.Resources.Requests)
}
