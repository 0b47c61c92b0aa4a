package preflight

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Limits are the ResourceQuotas and LimitRanges of a namespace.
type Limits struct {
	Quotas []corev1.ResourceQuota
	Ranges []corev1.LimitRange
}

// Objects are the objects that quotas and ranges apply to.
type Objects struct {
	Pods   []corev1.Pod
	Claims []corev1.PersistentVolumeClaim
	// Counts are the numbers of other objects, by their quota resource names.
	Counts map[corev1.ResourceName]int64
}

// Refusal returns why admission would refuse the added objects after the removed ones are gone, with a remedy, or "". It reproduces
// the API server's logic, because a dry run would also count the running members and fail for every tenant that fills its quota.
func (l Limits) Refusal(added, removed, remaining Objects) string {
	added.Pods = slices.Clone(added.Pods)
	for i := range added.Pods {
		added.Pods[i] = l.Defaulted(added.Pods[i])
		if problem := l.outOfRange(&added.Pods[i]); problem != "" {
			return problem
		}
	}
	for i := range added.Claims {
		if problem := l.claimOutOfRange(&added.Claims[i]); problem != "" {
			return problem
		}
	}
	for i := range l.Quotas {
		if problem := missingResource(&l.Quotas[i], added.Pods); problem != "" {
			return problem
		}
	}
	for i := range l.Quotas {
		if problem := exceeded(&l.Quotas[i], added, removed, remaining); problem != "" {
			return problem
		}
	}
	return ""
}

// sorted makes the choice of the first problem deterministic.
func sorted(list corev1.ResourceList) []corev1.ResourceName { return slices.Sorted(maps.Keys(list)) }

func add(sum, more corev1.ResourceList) {
	for name, amount := range more {
		total := sum[name].DeepCopy()
		total.Add(amount)
		sum[name] = total
	}
}

func count(n int64) resource.Quantity { return *resource.NewQuantity(n, resource.DecimalSI) }

// Unpacking a snapshot needs baseMemory, including the download, plus 1/memoryDivisor of its size for the page list. Without the
// download, etcdutl 3.6 uses 47 MiB for 2464 MiB and 93 MiB for 6156 MiB.
const (
	baseMemory    = 64 << 20
	memoryDivisor = 64
)

// MemoryProblem returns why the init container would be OOM-killed while restoring size bytes, or "". Its only limit is the default
// of a LimitRange.
func (l Limits) MemoryProblem(size int64) string {
	pod := l.Defaulted(ClusterObjects(etcdv1alpha2.EtcdClusterSpec{Replicas: new(int32(1))}, "", "").Pods[0])
	limit, limited := pod.Spec.InitContainers[0].Resources.Limits[corev1.ResourceMemory]
	need := resource.NewQuantity((baseMemory+size/memoryDivisor)>>20<<20, resource.BinarySI)
	if !limited || limit.Cmp(*need) >= 0 {
		return ""
	}
	return fmt.Sprintf("a LimitRange gives %s %s of memory by default, but unpacking %d bytes takes about %s, "+
		"so it would be OOM-killed repeatedly: raise default.memory there",
		describe(&pod.Spec.InitContainers[0]), limit.String(), size, need.String())
}
