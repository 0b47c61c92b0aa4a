package preflight

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

// Defaulted returns a copy of a Pod with the defaults of the LimitRanges applied.
func (l Limits) Defaulted(pod corev1.Pod) corev1.Pod {
	defaulted := pod.DeepCopy()
	for _, container := range allContainers(defaulted) {
		l.applyDefaults(&container.Resources)
	}
	return *defaulted
}

// applyDefaults completes the requests and limits of one container. Afterwards neither list is nil.
func (l Limits) applyDefaults(resources *corev1.ResourceRequirements) {
	if resources.Requests == nil {
		resources.Requests = corev1.ResourceList{}
	}
	if resources.Limits == nil {
		resources.Limits = corev1.ResourceList{}
	}

	// Kubernetes defaults a request to its limit, before any LimitRange applies.
	fillMissing(resources.Requests, resources.Limits)
	for i := range l.Ranges {
		for _, item := range l.Ranges[i].Spec.Limits {
			if item.Type == corev1.LimitTypeContainer {
				fillMissing(resources.Requests, item.DefaultRequest)
				fillMissing(resources.Limits, item.Default)
			}
		}
	}
}

func fillMissing(amounts, defaults corev1.ResourceList) {
	for name, amount := range defaults {
		if _, set := amounts[name]; !set {
			amounts[name] = amount
		}
	}
}

// allContainers returns a Pod's init containers and containers, in that order.
func allContainers(pod *corev1.Pod) []*corev1.Container {
	var all []*corev1.Container
	for i := range pod.Spec.InitContainers {
		all = append(all, &pod.Spec.InitContainers[i])
	}
	for i := range pod.Spec.Containers {
		all = append(all, &pod.Spec.Containers[i])
	}
	return all
}

// podRangeProblem returns how a Pod violates a LimitRange, or how the defaults of a LimitRange make the Pod invalid. It
// returns "" if neither is the case.
func (l Limits) podRangeProblem(pod *corev1.Pod) string {
	for _, container := range allContainers(pod) {
		if problem := requestAboveLimit(container); problem != "" {
			return problem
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

// requestAboveLimit describes the first resource of which a container requests more than its limit, or returns "".
func requestAboveLimit(container *corev1.Container) string {
	for _, name := range sortedNames(container.Resources.Limits) {
		request := container.Resources.Requests[name]
		limit := container.Resources.Limits[name]
		if request.Cmp(limit) > 0 {
			return fmt.Sprintf(
				"%s requests %s of %s, and its limit is %s: raise the limit, which may be a LimitRange default",
				describeContainer(container), request.String(), name, limit.String())
		}
	}
	return ""
}

// podViolation returns how a Pod or one of its containers violates an item of a LimitRange, with a remedy, or "".
func podViolation(item corev1.LimitRangeItem, pod *corev1.Pod) string {
	switch item.Type {
	case corev1.LimitTypeContainer:
		for _, container := range allContainers(pod) {
			resources := container.Resources
			problem := itemViolation(item, describeContainer(container), resources.Requests, resources.Limits)
			if problem != "" {
				return problem + ": " + containerRemedy(container)
			}
		}
	case corev1.LimitTypePod:
		requests, limits := podResources(pod)
		if problem := itemViolation(item, "a member's Pod", requests, limits); problem != "" {
			return problem + ": change spec.resources of the EtcdCluster, or the item"
		}
	}
	return ""
}

// containerRemedy returns the advice for a container that violates an item of a LimitRange.
func containerRemedy(container *corev1.Container) string {
	if etcdoperator.IsInitContainer(container.Name) {
		return "its requests are fixed and its limits are the LimitRange's defaults, so change the item"
	}
	return "change spec.resources of the EtcdCluster, or the item"
}

// claimRangeProblem returns how the size of a claim violates a LimitRange, with a remedy, or "".
func (l Limits) claimRangeProblem(claim *corev1.PersistentVolumeClaim) string {
	requests := claim.Spec.Resources.Requests
	if requests.Storage().IsZero() {
		// Without a size the operator's default applies, which is unknown here.
		return ""
	}

	for i := range l.Ranges {
		for _, item := range l.Ranges[i].Spec.Limits {
			if item.Type != corev1.LimitTypePersistentVolumeClaim {
				continue
			}
			// A claim has no limits, so the maximum applies to its request.
			if problem := itemViolation(item, "a member's volume claim", requests, requests); problem != "" {
				return fmt.Sprintf("%s: change spec.storage.size of the EtcdCluster, or the item in LimitRange %q",
					problem, l.Ranges[i].Name)
			}
		}
	}
	return ""
}

// itemViolation returns how requests and limits violate an item of a LimitRange, or "". The subject names their owner
// in the message.
func itemViolation(item corev1.LimitRangeItem, subject string, requests, limits corev1.ResourceList) string {
	if problem := minimumViolation(item, subject, requests, limits); problem != "" {
		return problem
	}
	if problem := maximumViolation(item, subject, limits); problem != "" {
		return problem
	}
	return ratioViolation(item, subject, requests, limits)
}

func minimumViolation(item corev1.LimitRangeItem, subject string, requests, limits corev1.ResourceList) string {
	for _, name := range sortedNames(item.Min) {
		minimum := item.Min[name]
		request := requests[name]
		limit, hasLimit := limits[name]

		requestTooLow := request.Cmp(minimum) < 0
		limitTooLow := hasLimit && limit.Cmp(minimum) < 0
		if requestTooLow || limitTooLow {
			return fmt.Sprintf("%s requests %s of %s, and a %s must have at least %s",
				subject, request.String(), name, item.Type, minimum.String())
		}
	}
	return ""
}

func maximumViolation(item corev1.LimitRangeItem, subject string, limits corev1.ResourceList) string {
	for _, name := range sortedNames(item.Max) {
		maximum := item.Max[name]
		limit, hasLimit := limits[name]
		if !hasLimit {
			return fmt.Sprintf("%s has no limit of %s, and a %s may have at most %s",
				subject, name, item.Type, maximum.String())
		}
		if limit.Cmp(maximum) > 0 {
			return fmt.Sprintf("%s has %s of %s, and a %s may have at most %s",
				subject, limit.String(), name, item.Type, maximum.String())
		}
	}
	return ""
}

func ratioViolation(item corev1.LimitRangeItem, subject string, requests, limits corev1.ResourceList) string {
	const millisPerUnit = 1000
	for _, name := range sortedNames(item.MaxLimitRequestRatio) {
		maxRatio := item.MaxLimitRequestRatio[name]
		request := requests[name]
		limit := limits[name]
		if request.IsZero() || limit.IsZero() {
			return fmt.Sprintf(
				"%s has no request or no limit of %s, and in a %s the limit may be at most %s times the request",
				subject, name, item.Type, maxRatio.String())
		}

		ratio := float64(limit.MilliValue()) / float64(request.MilliValue())
		if ratio*millisPerUnit > float64(maxRatio.MilliValue()) {
			return fmt.Sprintf(
				"%s requests %s of %s with a limit of %s, and in a %s the limit may be at most %s times the request",
				subject, request.String(), name, limit.String(), item.Type, maxRatio.String())
		}
	}
	return ""
}
