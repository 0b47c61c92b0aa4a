package preflight

import (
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

// Refusal returns why the limits would refuse the added objects after the removed objects are gone, with a remedy, or
// "". It reproduces the API server's logic without a dry run, and so knows nothing of policies and webhooks.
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

// podProblem returns why the limits refuse a Pod, or "". It ignores how much quota is free.
func (l Limits) podProblem(pod *corev1.Pod) string {
	if problem := l.podRangeProblem(pod); problem != "" {
		return problem
	}
	for i := range l.Quotas {
		if problem := missingResourceProblem(&l.Quotas[i], pod); problem != "" {
			return problem
		}
	}
	return ""
}

// capacityProblem checks what no dry run of a Pod shows: the sizes of claims, and the quotas after the removed objects
// are gone. It returns the first problem, or "".
func (l Limits) capacityProblem(added, removed, remaining Objects) string {
	for i := range added.Claims {
		if problem := l.claimRangeProblem(&added.Claims[i]); problem != "" {
			return problem
		}
	}
	for i := range l.Quotas {
		if problem := exceededQuotaProblem(&l.Quotas[i], added, removed, remaining); problem != "" {
			return problem
		}
	}
	return ""
}

// sortedNames returns the names in a list in a fixed order, so that a check always reports the same problem first.
func sortedNames(list corev1.ResourceList) []corev1.ResourceName {
	return slices.Sorted(maps.Keys(list))
}

// addAmounts adds each amount in more to the amount of the same name in sum.
func addAmounts(sum, more corev1.ResourceList) {
	for name, amount := range more {
		total := sum[name].DeepCopy()
		total.Add(amount)
		sum[name] = total
	}
}

func quantityOf(n int64) resource.Quantity { return *resource.NewQuantity(n, resource.DecimalSI) }

// describeContainer names a container in a message.
func describeContainer(container *corev1.Container) string {
	if etcdoperator.IsInitContainer(container.Name) {
		return fmt.Sprintf("the etcd-operator's init container %q", container.Name)
	}
	return fmt.Sprintf("container %q", container.Name)
}

const mebibyte = 1 << 20

// Unpacking a snapshot needs baseMemory, which includes the download, plus 1/memoryDivisor of the snapshot's size for
// the list of its pages. Without the download, etcdutl 3.6 uses 47 MiB for a snapshot of 2464 MiB, and 93 MiB for a
// snapshot of 6156 MiB.
const (
	baseMemory    = 64 * mebibyte
	memoryDivisor = 64
)

// memoryProblem returns why the init container of a Pod would be OOM-killed while it restores a snapshot of the given
// size, or "". The operator gives that container no limit, so any limit is a default that admission has added.
func memoryProblem(pod *corev1.Pod, size int64) string {
	container := etcdoperator.RestoreAgent.ContainerOf(pod)
	if container == nil {
		return ""
	}
	limit, limited := container.Resources.Limits[corev1.ResourceMemory]
	if !limited {
		return ""
	}

	neededMebibytes := (baseMemory + size/memoryDivisor) / mebibyte
	needed := resource.NewQuantity(neededMebibytes*mebibyte, resource.BinarySI)
	if limit.Cmp(*needed) >= 0 {
		return ""
	}
	return fmt.Sprintf("a LimitRange or a policy gives %s %s of memory by default, "+
		"but unpacking %d bytes takes about %s, so it would be OOM-killed repeatedly: raise default.memory there",
		describeContainer(container), limit.String(), size, needed.String())
}
