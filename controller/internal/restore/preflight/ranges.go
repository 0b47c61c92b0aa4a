package preflight

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
)

// Defaulted returns a Pod with the defaults of the LimitRanges applied.
func (l Limits) Defaulted(pod corev1.Pod) corev1.Pod {
	pod = *pod.DeepCopy()
	for _, c := range containers(&pod) {
		if c.Resources.Requests == nil {
			c.Resources.Requests = corev1.ResourceList{}
		}
		if c.Resources.Limits == nil {
			c.Resources.Limits = corev1.ResourceList{}
		}
		fill(c.Resources.Requests, c.Resources.Limits) // the request defaults to the limit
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

// containers returns a Pod's init containers and containers, in that order.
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

// outOfRange returns how a Pod violates a LimitRange, or how the defaults of one make it invalid.
func (l Limits) outOfRange(pod *corev1.Pod) string {
	for _, c := range containers(pod) {
		for _, name := range sorted(c.Resources.Limits) {
			if request, limit := c.Resources.Requests[name], c.Resources.Limits[name]; request.Cmp(limit) > 0 {
				return fmt.Sprintf("%s requests %s of %s, and its limit is %s: raise the limit, which may be a LimitRange default",
					describe(c), request.String(), name, limit.String())
			}
		}
	}
	for i := range l.Ranges {
		for _, item := range l.Ranges[i].Spec.Limits {
			if problem := podViolation(item, pod); problem != "" {
				return fmt.Sprintf("%s in LimitRange %q", problem, l.Ranges[i].Name)
			}
		}
	}
	return ""
}

func podViolation(item corev1.LimitRangeItem, pod *corev1.Pod) string {
	switch item.Type {
	case corev1.LimitTypeContainer:
		for _, c := range containers(pod) {
			if problem := violation(item, describe(c), c.Resources.Requests, c.Resources.Limits); problem != "" {
				return problem + ": " + remedy(c)
			}
		}
	case corev1.LimitTypePod:
		requests, limits := podResources(pod)
		if problem := violation(item, "a member's Pod", requests, limits); problem != "" {
			return problem + ": change spec.resources of the EtcdCluster, or the item"
		}
	}
	return ""
}

func (l Limits) claimOutOfRange(claim *corev1.PersistentVolumeClaim) string {
	for i := range l.Ranges {
		for _, item := range l.Ranges[i].Spec.Limits {
			wanted := claim.Spec.Resources.Requests
			// Without a size the operator's default applies, which is unknown here.
			if item.Type != corev1.LimitTypePersistentVolumeClaim || wanted.Storage().IsZero() {
				continue
			}
			// A claim has no limits, so the maximum applies to its request.
			if problem := violation(item, "a member's volume claim", wanted, wanted); problem != "" {
				return fmt.Sprintf("%s: change spec.storage.size of the EtcdCluster, or the item in LimitRange %q", problem, l.Ranges[i].Name)
			}
		}
	}
	return ""
}

// violation compares requests and limits with an item of a LimitRange.
func violation(item corev1.LimitRangeItem, subject string, requests, limits corev1.ResourceList) string {
	for _, name := range sorted(item.Min) {
		minimum, request := item.Min[name], requests[name]
		if limit, set := limits[name]; request.Cmp(minimum) < 0 || set && limit.Cmp(minimum) < 0 {
			return fmt.Sprintf("%s requests %s of %s, and a %s must have at least %s", subject, request.String(), name, item.Type, minimum.String())
		}
	}
	for _, name := range sorted(item.Max) {
		maximum := item.Max[name]
		switch limit, set := limits[name]; {
		case !set:
			return fmt.Sprintf("%s has no limit of %s, and a %s may have at most %s", subject, name, item.Type, maximum.String())
		case limit.Cmp(maximum) > 0:
			return fmt.Sprintf("%s has %s of %s, and a %s may have at most %s", subject, limit.String(), name, item.Type, maximum.String())
		}
	}
	for _, name := range sorted(item.MaxLimitRequestRatio) {
		maximum, request, limit := item.MaxLimitRequestRatio[name], requests[name], limits[name]
		switch {
		case request.IsZero() || limit.IsZero():
			return fmt.Sprintf("%s has no request or no limit of %s, and in a %s the limit may be at most %s times the request",
				subject, name, item.Type, maximum.String())
		case float64(limit.MilliValue())/float64(request.MilliValue())*1000 > float64(maximum.MilliValue()):
			return fmt.Sprintf("%s requests %s of %s with a limit of %s, and in a %s the limit may be at most %s times the request",
				subject, request.String(), name, limit.String(), item.Type, maximum.String())
		}
	}
	return ""
}
