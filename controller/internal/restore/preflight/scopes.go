package preflight

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
)

// scopesOf returns the scopes of a quota, from both spec.scopeSelector and spec.scopes.
func scopesOf(quota *corev1.ResourceQuota) []corev1.ScopedResourceSelectorRequirement {
	var scopes []corev1.ScopedResourceSelectorRequirement
	if quota.Spec.ScopeSelector != nil {
		scopes = append(scopes, quota.Spec.ScopeSelector.MatchExpressions...)
	}
	for _, name := range quota.Spec.Scopes {
		scopes = append(scopes, corev1.ScopedResourceSelectorRequirement{
			ScopeName: name,
			Operator:  corev1.ScopeSelectorOpExists,
		})
	}
	return scopes
}

// quotaAppliesTo reports whether a Pod is in all scopes of a quota.
func quotaAppliesTo(quota *corev1.ResourceQuota, pod *corev1.Pod) bool {
	for _, scope := range scopesOf(quota) {
		if !inScope(pod, scope) {
			return false
		}
	}
	return true
}

// inScope reports whether a Pod is in a scope. No Pod is in a scope that this function does not know.
func inScope(pod *corev1.Pod, scope corev1.ScopedResourceSelectorRequirement) bool {
	switch scope.ScopeName {
	case corev1.ResourceQuotaScopeTerminating:
		return pod.Spec.ActiveDeadlineSeconds != nil
	case corev1.ResourceQuotaScopeNotTerminating:
		return pod.Spec.ActiveDeadlineSeconds == nil
	case corev1.ResourceQuotaScopeBestEffort:
		return isBestEffort(pod)
	case corev1.ResourceQuotaScopeNotBestEffort:
		return !isBestEffort(pod)
	case corev1.ResourceQuotaScopePriorityClass:
		return matchesPriority(pod.Spec.PriorityClassName, scope)
	}
	return false
}

// isBestEffort reports whether no container of a Pod has a request or a limit for CPU or memory.
func isBestEffort(pod *corev1.Pod) bool {
	for _, container := range allContainers(pod) {
		if hasCPUOrMemory(container.Resources.Requests) || hasCPUOrMemory(container.Resources.Limits) {
			return false
		}
	}
	return true
}

func hasCPUOrMemory(amounts corev1.ResourceList) bool {
	return !amounts.Cpu().IsZero() || !amounts.Memory().IsZero()
}

// labelOperators translates the operators of a scope into those of a label selector.
var labelOperators = map[corev1.ScopeSelectorOperator]selection.Operator{
	corev1.ScopeSelectorOpIn:           selection.In,
	corev1.ScopeSelectorOpNotIn:        selection.NotIn,
	corev1.ScopeSelectorOpExists:       selection.Exists,
	corev1.ScopeSelectorOpDoesNotExist: selection.DoesNotExist,
}

// matchesPriority reports whether a PriorityClass is in a scope. It treats the class as a label, and the scope as a
// label selector.
func matchesPriority(class string, scope corev1.ScopedResourceSelectorRequirement) bool {
	key := string(scope.ScopeName)
	requirement, err := labels.NewRequirement(key, labelOperators[scope.Operator], scope.Values)
	if err != nil {
		return false
	}

	classAsLabel := labels.Set{}
	if class != "" {
		classAsLabel[key] = class
	}
	return requirement.Matches(classAsLabel)
}
