// Package preflight tells whether a namespace would take the members of a restored cluster, before those that run are deleted. It reckons as the API server's
// admission does: a dry run there would count the members that run as well, and refuse every tenant that fills its quota. It has no clients.
package preflight

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// Limits are those of a namespace.
type Limits struct {
	Quotas []corev1.ResourceQuota
	Ranges []corev1.LimitRange
}

// Objects are what quotas and ranges look at.
type Objects struct {
	Pods   []corev1.Pod
	Claims []corev1.PersistentVolumeClaim
	// Counts are of further objects, by their names in a quota.
	Counts map[corev1.ResourceName]int64
}

// Refusal tells what would keep objects out of the namespace once others have left, and what helps; empty where nothing would. Neighbours are what stays.
func (l Limits) Refusal(comers, leavers, neighbours Objects) string {
	comers.Pods = slices.Clone(comers.Pods)
	for i := range comers.Pods {
		comers.Pods[i] = l.Defaulted(comers.Pods[i])
		if problem := l.outOfRange(&comers.Pods[i]); problem != "" {
			return problem
		}
	}
	for i := range comers.Claims {
		if problem := l.claimOutOfRange(&comers.Claims[i]); problem != "" {
			return problem
		}
	}
	for i := range l.Quotas {
		if problem := unstated(&l.Quotas[i], comers.Pods); problem != "" {
			return problem
		}
	}
	for i := range l.Quotas {
		if problem := overspent(&l.Quotas[i], comers, leavers, neighbours); problem != "" {
			return problem
		}
	}
	return ""
}

// sorted makes the first problem that is found the same each time.
func sorted(list corev1.ResourceList) []corev1.ResourceName { return slices.Sorted(maps.Keys(list)) }

func add(sum, more corev1.ResourceList) {
	for name, amount := range more {
		total := sum[name].DeepCopy()
		total.Add(amount)
		sum[name] = total
	}
}

func count(n int64) resource.Quantity { return *resource.NewQuantity(n, resource.DecimalSI) }
