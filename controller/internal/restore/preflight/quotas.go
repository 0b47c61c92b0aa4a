package preflight

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/utils/ptr"
)

// requiredResources must be specified by every container if a quota covers them. Kubernetes requires this of no others.
var requiredResources = []corev1.ResourceName{
	corev1.ResourceCPU, corev1.ResourceMemory, corev1.ResourceRequestsCPU, corev1.ResourceRequestsMemory,
	corev1.ResourceLimitsCPU, corev1.ResourceLimitsMemory,
}

// missingResource finds a container that does not specify a resource that the quota covers.
func missingResource(q *corev1.ResourceQuota, pod *corev1.Pod) string {
	if !covers(q, pod) {
		return ""
	}
	for _, c := range containers(pod) {
		for _, name := range requiredResources {
			_, limited := q.Status.Hard[name]
			if _, specified := charges(c.Resources.Requests, c.Resources.Limits)[name]; !limited || specified {
				continue
			}
			field, short := "defaultRequest", strings.TrimPrefix(string(name), "requests.")
			if rest, isLimit := strings.CutPrefix(string(name), "limits."); isLimit {
				field, short = "default", rest
			}
			return fmt.Sprintf("ResourceQuota %q covers %s, so every container must specify it, but %s does not: "+
				"add a LimitRange for containers with %s.%s to the namespace", q.Name, name, describe(c), field, short)
		}
	}
	return ""
}

// exceeded finds a resource whose quota the added objects would exceed after the removed ones are gone.
func exceeded(q *corev1.ResourceQuota, added, removed, remaining Objects) string {
	needed := usage(q, added)
	for _, name := range sorted(needed) {
		hard, limited := q.Status.Hard[name]
		need := needed[name]
		if !limited || need.IsZero() {
			continue
		}
		others := usedByOthers(q, name, added, removed, remaining)
		after := others.DeepCopy()
		after.Add(need)
		if after.Cmp(hard) <= 0 {
			continue
		}
		return fmt.Sprintf("ResourceQuota %q allows %s of %s; the new members need %s%s, and others use %s%s: "+
			"raise the quota, or remove other workloads",
			q.Name, hard.String(), name, need.String(), initContainerNote(added.Pods, name), others.String(), largestUsers(q, remaining, name))
	}
	return ""
}

// usedByOthers returns how much of a resource other workloads use. The quota's status briefly still counts deleted objects, which
// would refuse a restore right after another one, so Pods and claims are recounted.
func usedByOthers(q *corev1.ResourceQuota, name corev1.ResourceName, added, removed, remaining Objects) resource.Quantity {
	others := q.Status.Used[name].DeepCopy()
	others.Sub(usage(q, removed)[name])
	if counted := usage(q, remaining)[name]; added.Counts[name] == 0 && counted.Cmp(others) < 0 {
		return counted
	}
	if others.Sign() < 0 {
		others.Set(0)
	}
	return others
}

// initContainerNote explains a need above the EtcdCluster's resources. A Pod is charged the larger of its init container and its container.
func initContainerNote(pods []corev1.Pod, name corev1.ResourceName) string {
	for i := range pods {
		all, etcd := chargePod(&pods[i])[name], *pods[i].DeepCopy()
		etcd.Spec.InitContainers = nil
		if without := chargePod(&etcd)[name]; all.Cmp(without) > 0 {
			return fmt.Sprintf(" (%s of it for %s, from a LimitRange default)", all.String(), describe(&pods[i].Spec.InitContainers[0]))
		}
	}
	return ""
}

// usage returns what objects are charged against a quota. A quota with scopes applies to Pods only.
func usage(q *corev1.ResourceQuota, o Objects) corev1.ResourceList {
	sum := corev1.ResourceList{}
	for i := range o.Pods {
		if covers(q, &o.Pods[i]) {
			add(sum, chargePod(&o.Pods[i]))
		}
	}
	if len(scopes(q)) > 0 {
		return sum
	}
	for i := range o.Claims {
		add(sum, chargeClaim(&o.Claims[i]))
	}
	for name, n := range o.Counts {
		add(sum, corev1.ResourceList{name: count(n)})
	}
	return sum
}

func chargePod(pod *corev1.Pod) corev1.ResourceList {
	sum := corev1.ResourceList{"count/pods": count(1)}
	if pod.Status.Phase != corev1.PodSucceeded && pod.Status.Phase != corev1.PodFailed {
		add(sum, corev1.ResourceList{corev1.ResourcePods: count(1)})
		add(sum, charges(podResources(pod)))
	}
	return sum
}

func podResources(pod *corev1.Pod) (requests, limits corev1.ResourceList) {
	var options resourcehelper.PodResourcesOptions
	return resourcehelper.PodRequests(pod, options), resourcehelper.PodLimits(pod, options)
}

// charges returns requests and limits by their quota resource names. A request has two names.
func charges(requests, limits corev1.ResourceList) corev1.ResourceList {
	sum := corev1.ResourceList{}
	for name, amount := range requests {
		sum[name], sum["requests."+name] = amount, amount
	}
	for name, amount := range limits {
		sum["limits."+name] = amount
	}
	return sum
}

func chargeClaim(claim *corev1.PersistentVolumeClaim) corev1.ResourceList {
	size := claim.Spec.Resources.Requests[corev1.ResourceStorage]
	sum := corev1.ResourceList{
		"count/persistentvolumeclaims": count(1), corev1.ResourcePersistentVolumeClaims: count(1), corev1.ResourceRequestsStorage: size,
	}
	if class := ptr.Deref(claim.Spec.StorageClassName, ""); class != "" {
		prefix := corev1.ResourceName(class + ".storageclass.storage.k8s.io/")
		sum[prefix+corev1.ResourcePersistentVolumeClaims], sum[prefix+corev1.ResourceRequestsStorage] = count(1), size
	}
	return sum
}

func scopes(q *corev1.ResourceQuota) []corev1.ScopedResourceSelectorRequirement {
	var all []corev1.ScopedResourceSelectorRequirement
	if q.Spec.ScopeSelector != nil {
		all = append(all, q.Spec.ScopeSelector.MatchExpressions...)
	}
	for _, scope := range q.Spec.Scopes {
		all = append(all, corev1.ScopedResourceSelectorRequirement{ScopeName: scope, Operator: corev1.ScopeSelectorOpExists})
	}
	return all
}

// covers reports whether a Pod is in all scopes of a quota. An unknown scope does not match.
func covers(q *corev1.ResourceQuota, pod *corev1.Pod) bool {
	return !slices.ContainsFunc(scopes(q), func(s corev1.ScopedResourceSelectorRequirement) bool {
		switch s.ScopeName {
		case corev1.ResourceQuotaScopeTerminating:
			return pod.Spec.ActiveDeadlineSeconds == nil
		case corev1.ResourceQuotaScopeNotTerminating:
			return pod.Spec.ActiveDeadlineSeconds != nil
		case corev1.ResourceQuotaScopeBestEffort:
			return !bestEffort(pod)
		case corev1.ResourceQuotaScopeNotBestEffort:
			return bestEffort(pod)
		case corev1.ResourceQuotaScopePriorityClass:
			return !matchesPriority(pod.Spec.PriorityClassName, s)
		}
		return true
	})
}

func bestEffort(pod *corev1.Pod) bool {
	return !slices.ContainsFunc(containers(pod), func(c *corev1.Container) bool {
		return slices.ContainsFunc([]corev1.ResourceList{c.Resources.Requests, c.Resources.Limits}, func(list corev1.ResourceList) bool {
			return !list.Cpu().IsZero() || !list.Memory().IsZero()
		})
	})
}

var operators = map[corev1.ScopeSelectorOperator]selection.Operator{
	corev1.ScopeSelectorOpIn: selection.In, corev1.ScopeSelectorOpNotIn: selection.NotIn,
	corev1.ScopeSelectorOpExists: selection.Exists, corev1.ScopeSelectorOpDoesNotExist: selection.DoesNotExist,
}

func matchesPriority(class string, s corev1.ScopedResourceSelectorRequirement) bool {
	key, set := string(s.ScopeName), labels.Set{}
	if class != "" {
		set[key] = class
	}
	requirement, err := labels.NewRequirement(key, operators[s.Operator], s.Values)
	return err == nil && requirement.Matches(set)
}

// maxNamed is the number of other workloads that a message names.
const maxNamed = 3

// largestUsers names the other workloads that use most of a resource.
func largestUsers(q *corev1.ResourceQuota, remaining Objects, name corev1.ResourceName) string {
	type user struct {
		label  string
		amount resource.Quantity
	}
	var users []user
	note := func(label string, o Objects) {
		if amount := usage(q, o)[name]; !amount.IsZero() {
			users = append(users, user{label, amount})
		}
	}
	for i := range remaining.Pods {
		note("Pod "+remaining.Pods[i].Name, Objects{Pods: remaining.Pods[i : i+1]})
	}
	for i := range remaining.Claims {
		note("PersistentVolumeClaim "+remaining.Claims[i].Name, Objects{Claims: remaining.Claims[i : i+1]})
	}
	if len(users) == 0 {
		return ""
	}
	slices.SortStableFunc(users, func(a, b user) int { return b.amount.Cmp(a.amount) })
	var named []string
	for _, u := range users[:min(len(users), maxNamed)] {
		named = append(named, fmt.Sprintf("%s %s", u.label, u.amount.String()))
	}
	return " (largest: " + strings.Join(named, ", ") + ")"
}
