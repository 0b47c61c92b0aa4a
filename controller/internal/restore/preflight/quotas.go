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

// mustBeStated are the resources that every container has to state where a quota is on them. Kubernetes keeps it to these.
var mustBeStated = []corev1.ResourceName{
	corev1.ResourceCPU, corev1.ResourceMemory, corev1.ResourceRequestsCPU, corev1.ResourceRequestsMemory, corev1.ResourceLimitsCPU, corev1.ResourceLimitsMemory,
}

// unstated finds a container that says nothing about a resource that a quota is on.
func unstated(q *corev1.ResourceQuota, pods []corev1.Pod) string {
	for i := range pods {
		if !covers(q, &pods[i]) {
			continue
		}
		for _, c := range containers(&pods[i]) {
			for _, name := range mustBeStated {
				_, limited := q.Status.Hard[name]
				if _, stated := charges(c.Resources.Requests, c.Resources.Limits)[name]; !limited || stated {
					continue
				}
				field, short := "defaultRequest", strings.TrimPrefix(string(name), "requests.")
				if rest, isLimit := strings.CutPrefix(string(name), "limits."); isLimit {
					field, short = "default", rest
				}
				return fmt.Sprintf("ResourceQuota %q is on %s, so every container must state it, and %s does not: give the namespace a LimitRange for containers with %s.%s",
					q.Name, name, title(c), field, short)
			}
		}
	}
	return ""
}

// overspent finds a resource of which a quota has too little left for the comers once the leavers are gone.
func overspent(q *corev1.ResourceQuota, comers, leavers, neighbours Objects) string {
	needed := usage(q, comers)
	for _, name := range sorted(needed) {
		hard, limited := q.Status.Hard[name]
		if !limited {
			continue
		}
		need, others := needed[name], remaining(q, name, comers, leavers, neighbours)
		after := others.DeepCopy()
		after.Add(need)
		if after.Cmp(hard) <= 0 {
			continue
		}
		return fmt.Sprintf("ResourceQuota %q allows %s of %s; the new members need %s%s, and others use %s%s: raise it, or remove something else",
			q.Name, hard.String(), name, need.String(), restoring(comers.Pods, name), others.String(), largest(q, neighbours, name))
	}
	return ""
}

// remaining is what others use of a resource. The quota says so, but for a while it still counts what has just gone, which would refuse a restore that follows another
// one: what Pods and claims use is counted anew.
func remaining(q *corev1.ResourceQuota, name corev1.ResourceName, comers, leavers, neighbours Objects) resource.Quantity {
	others := q.Status.Used[name].DeepCopy()
	others.Sub(usage(q, leavers)[name])
	if counted := usage(q, neighbours)[name]; comers.Counts[name] == 0 && counted.Cmp(others) < 0 {
		return counted
	}
	if others.Sign() < 0 {
		others.Set(0)
	}
	return others
}

// restoring explains a need that is larger than the EtcdCluster's resources: a Pod counts the larger of its init container and its container.
func restoring(pods []corev1.Pod, name corev1.ResourceName) string {
	for i := range pods {
		all, etcd := charge(&pods[i])[name], *pods[i].DeepCopy()
		etcd.Spec.InitContainers = nil
		if without := charge(&etcd)[name]; all.Cmp(without) > 0 {
			return fmt.Sprintf(" (%s of it for %s, by default of a LimitRange)", all.String(), title(&pods[i].Spec.InitContainers[0]))
		}
	}
	return ""
}

// usage is what objects count against a quota. One with scopes is about Pods alone.
func usage(q *corev1.ResourceQuota, o Objects) corev1.ResourceList {
	sum := corev1.ResourceList{}
	for i := range o.Pods {
		if covers(q, &o.Pods[i]) {
			add(sum, charge(&o.Pods[i]))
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

func charge(pod *corev1.Pod) corev1.ResourceList {
	sum := corev1.ResourceList{"count/pods": count(1)}
	if pod.Status.Phase != corev1.PodSucceeded && pod.Status.Phase != corev1.PodFailed {
		add(sum, corev1.ResourceList{corev1.ResourcePods: count(1)})
		add(sum, charges(resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{}), resourcehelper.PodLimits(pod, resourcehelper.PodResourcesOptions{})))
	}
	return sum
}

// charges are requests and limits by their names in a quota, where a request has two.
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
	sum := corev1.ResourceList{"count/persistentvolumeclaims": count(1), corev1.ResourcePersistentVolumeClaims: count(1), corev1.ResourceRequestsStorage: size}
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

// covers tells whether a Pod is in all scopes of a quota. One that is not known here is taken for one that it is not in.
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
			return !ofPriority(pod.Spec.PriorityClassName, s)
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

func ofPriority(class string, s corev1.ScopedResourceSelectorRequirement) bool {
	key, set := string(s.ScopeName), labels.Set{}
	if class != "" {
		set[key] = class
	}
	requirement, err := labels.NewRequirement(key, operators[s.Operator], s.Values)
	return err == nil && requirement.Matches(set)
}
