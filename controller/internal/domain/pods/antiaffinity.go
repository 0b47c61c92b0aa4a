package pods

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// RequiredAntiAffinity returns the terms of a required Pod anti-affinity. The affinity may be nil.
func RequiredAntiAffinity(affinity *corev1.Affinity) []corev1.PodAffinityTerm {
	if affinity == nil || affinity.PodAntiAffinity == nil {
		return nil
	}
	return affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
}

// RepellingTerms returns the terms with which one Pod's affinity keeps away another Pod of the same namespace.
func RepellingTerms(affinity *corev1.Affinity, other *corev1.Pod) []corev1.PodAffinityTerm {
	var terms []corev1.PodAffinityTerm
	for _, term := range RequiredAntiAffinity(affinity) {
		if appliesToPeers(term, other) && matches(term.LabelSelector, other) {
			terms = append(terms, term)
		}
	}
	return terms
}

// appliesToPeers reports whether a term can apply between a Pod and the others of its etcd. Their labels have the same
// values, so mismatchLabelKeys exempts them.
func appliesToPeers(term corev1.PodAffinityTerm, pod *corev1.Pod) bool {
	for _, key := range term.MismatchLabelKeys {
		if _, labelled := pod.Labels[key]; labelled {
			return false
		}
	}
	return coversOwnNamespace(term, pod.Namespace)
}

// coversOwnNamespace reports whether a term is known to apply to the namespace of its Pod. The labels of that namespace
// are not known, so only an empty namespace selector counts, which selects all.
func coversOwnNamespace(term corev1.PodAffinityTerm, namespace string) bool {
	if slices.Contains(term.Namespaces, namespace) {
		return true
	}
	if selector := term.NamespaceSelector; selector != nil {
		return len(selector.MatchLabels) == 0 && len(selector.MatchExpressions) == 0
	}
	return len(term.Namespaces) == 0
}

// inSameDomain reports whether a Pod's node and another node have the same value of a topology key.
func inSameDomain(pod *corev1.Pod, node *corev1.Node, key string, nodes []corev1.Node) bool {
	domain, labelled := node.Labels[key]
	for i := range nodes {
		if nodes[i].Name == pod.Spec.NodeName {
			return labelled && nodes[i].Labels[key] == domain
		}
	}
	return false
}
