package rolloutdiff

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
	// Name is the short name of the field, such as gitopsv1alpha1.FieldSize.
	Name string
	// Path is the place of the field in an EtcdCluster.
	Path string
	// Bytes returns the value of the field.
	Bytes func(etcdv1alpha2.EtcdClusterSpec) int64
	// Set writes a value to the field of spec. It starts from the field in the running cluster's spec, and ignores what
	// spec had. The size of a volume is never lowered.
	Set func(spec *etcdv1alpha2.EtcdClusterSpec, running etcdv1alpha2.EtcdClusterSpec, bytes int64)
}

// These are the fields that an EtcdAutoscaler can own.
var (
	ScalableSize = Scalable{
		Name:  gitopsv1alpha1.FieldSize,
		Path:  "spec.storage.size",
		Bytes: func(spec etcdv1alpha2.EtcdClusterSpec) int64 { return spec.Storage.Size.Value() },
		Set:   setSize,
	}
	ScalableQuota = Scalable{
		Name:  gitopsv1alpha1.FieldQuota,
		Path:  "spec.options.quotaBackendBytes",
		Bytes: func(spec etcdv1alpha2.EtcdClusterSpec) int64 { return Quota(spec.Options) },
		Set:   setQuota,
	}
	ScalableMemory = Scalable{
		Name:  gitopsv1alpha1.FieldMemory,
		Path:  "spec.resources.limits.memory",
		Bytes: func(spec etcdv1alpha2.EtcdClusterSpec) int64 { return spec.Resources.Limits.Memory().Value() },
		Set:   setMemory,
	}
	Scalables = []Scalable{ScalableSize, ScalableQuota, ScalableMemory}
)

// Key returns the field's value in canonical form: a number of bytes, or "LIMIT/REQUEST" for the memory. The format
// must not change, because keys are stored and charts/etcd reads them.
func (s Scalable) Key(spec etcdv1alpha2.EtcdClusterSpec) string {
	if s.Name == gitopsv1alpha1.FieldMemory {
		requests := effectiveRequests(spec.Resources)
		return fmt.Sprintf("%d/%d", s.Bytes(spec), requests.Memory().Value())
	}
	return strconv.FormatInt(s.Bytes(spec), 10)
}

func setSize(spec *etcdv1alpha2.EtcdClusterSpec, running etcdv1alpha2.EtcdClusterSpec, bytes int64) {
	spec.Storage.Size = running.Storage.Size
	if bytes > running.Storage.Size.Value() {
		spec.Storage.Size = *resource.NewQuantity(bytes, resource.BinarySI)
	}
}

func setQuota(spec *etcdv1alpha2.EtcdClusterSpec, _ etcdv1alpha2.EtcdClusterSpec, bytes int64) {
	if spec.Options == nil {
		spec.Options = &etcdv1alpha2.EtcdOptions{}
	}
	spec.Options.QuotaBackendBytes = &bytes
}

// setMemory sets the memory limit, and changes the memory request by as much as the limit.
func setMemory(spec *etcdv1alpha2.EtcdClusterSpec, running etcdv1alpha2.EtcdClusterSpec, bytes int64) {
	added := bytes - running.Resources.Limits.Memory().Value()
	spec.Resources.Limits = withShiftedMemory(spec.Resources.Limits, running.Resources.Limits, added, bytes)
	spec.Resources.Requests = withShiftedMemory(spec.Resources.Requests, running.Resources.Requests, added, bytes)
}

// withShiftedMemory replaces the memory in a list by the running amount plus the added bytes, which may be negative. If
// added is 0 or the sum is not positive, it uses the running amount, capped at newLimit. The result has no memory if
// the running list has none.
func withShiftedMemory(list, running corev1.ResourceList, added, newLimit int64) corev1.ResourceList {
	delete(list, corev1.ResourceMemory)
	amount, found := running[corev1.ResourceMemory]
	if !found {
		return list
	}

	shifted := amount.Value() + added
	if added != 0 && shifted > 0 {
		amount = *resource.NewQuantity(shifted, resource.BinarySI)
	} else if amount.CmpInt64(newLimit) > 0 {
		amount = *resource.NewQuantity(newLimit, resource.BinarySI)
	}

	if list == nil {
		list = corev1.ResourceList{}
	}
	list[corev1.ResourceMemory] = amount
	return list
}
