package preflight

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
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

// Refusal returns why the limits would refuse the added objects after the removed ones are gone, with a remedy, or "". It reproduces
// the API server's logic without a dry run, and so knows nothing of policies and webhooks.
func (l Limits) Refusal(added, removed, remaining Objects) string {
	added.Pods = slices.Clone(added.Pods)
	for i := range added.Pods {
		added.Pods[i] = l.Defaulted(added.Pods[i])
		if problem := l.podProblem(&added.Pods[i]); problem != "" {
			return problem
		}
	}
	return l.capacityProblem(added, removed, remaining)
}

// podProblem returns why the limits refuse a Pod however much quota is free.
func (l Limits) podProblem(pod *corev1.Pod) string {
	problem := l.outOfRange(pod)
	for i := range l.Quotas {
		problem = cmp.Or(problem, missingResource(&l.Quotas[i], pod))
	}
	return problem
}

// capacityProblem checks what no dry run of a Pod shows: the sizes of claims, and quotas after the removed objects are gone.
func (l Limits) capacityProblem(added, removed, remaining Objects) (problem string) {
	for i := range added.Claims {
		problem = cmp.Or(problem, l.claimOutOfRange(&added.Claims[i]))
	}
	for i := range l.Quotas {
		problem = cmp.Or(problem, exceeded(&l.Quotas[i], added, removed, remaining))
	}
	return problem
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

// memoryProblem returns why the init container of a Pod would be OOM-killed while restoring size bytes, or "". Its only limit is a
// default that admission adds.
func memoryProblem(pod *corev1.Pod, size int64) string {
	c := etcdoperator.RestoreAgent.ContainerOf(pod)
	if c == nil {
		return ""
	}
	limit, limited := c.Resources.Limits[corev1.ResourceMemory]
	need := resource.NewQuantity((baseMemory+size/memoryDivisor)>>20<<20, resource.BinarySI)
	if !limited || limit.Cmp(*need) >= 0 {
		return ""
	}
	return fmt.Sprintf("a LimitRange or a policy gives %s %s of memory by default, but unpacking %d bytes takes about %s, "+
		"so it would be OOM-killed repeatedly: raise default.memory there",
		describe(c), limit.String(), size, need.String())
}
