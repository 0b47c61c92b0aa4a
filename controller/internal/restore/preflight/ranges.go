package preflight

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"
)

// Defaulted is a Pod with what the LimitRanges fill in where its containers leave something open.
func (l Limits) Defaulted(pod corev1.Pod) corev1.Pod {
	pod = *pod.DeepCopy()
	for _, c := range containers(&pod) {
		if c.Resources.Requests == nil {
			c.Resources.Requests = corev1.ResourceList{}
		}
		if c.Resources.Limits == nil {
			c.Resources.Limits = corev1.ResourceList{}
		}
		fill(c.Resources.Requests, c.Resources.Limits) // what is only limited is requested in full
		for i := range l.Ranges {
			for _, item := range l.Ranges[i].Spec.Limits {
				if item.Type == corev1.LimitTypeContainer {
					fill(c.Resources.Requests, item.DefaultRequest)
					fill(c.Resources.Limits, item.Default)
				}
			}
		}
	}
	return pod
}

func fill(list, defaults corev1.ResourceList) {
	for name, amount := range defaults {
		if _, set := list[name]; !set {
			list[name] = amount
		}
	}
}

// containers are all of a Pod's, those first that run first.
func containers(pod *corev1.Pod) []*corev1.Container {
	var all []*corev1.Container
	for i := range pod.Spec.InitContainers {
		all = append(all, &pod.Spec.InitContainers[i])
	}
	for i := range pod.Spec.Containers {
		all = append(all, &pod.Spec.Containers[i])
	}
	return all
}

// outOfRange finds what a LimitRange forbids about a Pod, or has filled in so that the Pod is invalid.
func (l Limits) outOfRange(pod *corev1.Pod) string {
	for _, c := range containers(pod) {
		for _, name := range sorted(c.Resources.Limits) {
			if request, limit := c.Resources.Requests[name], c.Resources.Limits[name]; request.Cmp(limit) > 0 {
				return fmt.Sprintf("%s requests %s of %s, and its limit is %s: raise that, which may be the default of a LimitRange", title(c), request.String(), name, limit.String())
			}
		}
	}
	for i := range l.Ranges {
		for _, item := range l.Ranges[i].Spec.Limits {
			if problem := breaks(item, pod); problem != "" {
				return fmt.Sprintf("%s in LimitRange %q", problem, l.Ranges[i].Name)
			}
		}
	}
	return ""
}

func breaks(item corev1.LimitRangeItem, pod *corev1.Pod) string {
	switch item.Type {
	case corev1.LimitTypeContainer:
		for _, c := range containers(pod) {
			if problem := outside(item, title(c), c.Resources.Requests, c.Resources.Limits); problem != "" {
				return problem + ": " + remedy(c)
			}
		}
	case corev1.LimitTypePod:
		requests := resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})
		limits := resourcehelper.PodLimits(pod, resourcehelper.PodResourcesOptions{})
		if problem := outside(item, "a member's Pod", requests, limits); problem != "" {
			return problem + ": change spec.resources of the EtcdCluster, or the item"
		}
	}
	return ""
}

func (l Limits) claimOutOfRange(claim *corev1.PersistentVolumeClaim) string {
	for i := range l.Ranges {
		for _, item := range l.Ranges[i].Spec.Limits {
			wanted := claim.Spec.Resources.Requests
			if item.Type != corev1.LimitTypePersistentVolumeClaim || wanted.Storage().IsZero() { // of no size: the operator's default is not known here
				continue
			}
			// A claim has no limits, and a maximum is compared with what it requests.
			if problem := outside(item, "a member's volume claim", wanted, wanted); problem != "" {
				return fmt.Sprintf("%s: change spec.storage.size of the EtcdCluster, or the item in LimitRange %q", problem, l.Ranges[i].Name)
			}
		}
	}
	return ""
}

// outside compares requests and limits with a LimitRange's.
func outside(item corev1.LimitRangeItem, who string, requests, limits corev1.ResourceList) string {
	for _, name := range sorted(item.Min) {
		least, request := item.Min[name], requests[name]
		if limit, set := limits[name]; request.Cmp(least) < 0 || set && limit.Cmp(least) < 0 {
			return fmt.Sprintf("%s requests %s of %s, and a %s must have at least %s", who, request.String(), name, item.Type, least.String())
		}
	}
	for _, name := range sorted(item.Max) {
		most := item.Max[name]
		switch limit, set := limits[name]; {
		case !set:
			return fmt.Sprintf("%s has no limit of %s, and a %s may have at most %s", who, name, item.Type, most.String())
		case limit.Cmp(most) > 0:
			return fmt.Sprintf("%s has %s of %s, and a %s may have at most %s", who, limit.String(), name, item.Type, most.String())
		}
	}
	for _, name := range sorted(item.MaxLimitRequestRatio) {
		most, request, limit := item.MaxLimitRequestRatio[name], requests[name], limits[name]
		switch {
		case request.IsZero() || limit.IsZero():
			return fmt.Sprintf("%s has no request or no limit of %s, and in a %s the limit may be at most %s times the request", who, name, item.Type, most.String())
		case float64(limit.MilliValue())/float64(request.MilliValue())*1000 > float64(most.MilliValue()):
			return fmt.Sprintf("%s requests %s of %s with a limit of %s, and in a %s the limit may be at most %s times the request",
				who, request.String(), name, limit.String(), item.Type, most.String())
		}
	}
	return ""
}
