package speccheck

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// placementProblems finds scheduling rules that the CRD accepts, but with which no member's Pod could be created or scheduled.
func placementProblems(spec etcdv1alpha2.EtcdClusterSpec) (found []string) {
	var errs field.ErrorList
	for i, c := range spec.TopologySpreadConstraints {
		path := field.NewPath("spec", "topologySpreadConstraints").Index(i)
		errs = append(errs, validateTopology(c.TopologyKey, c.LabelSelector, path)...)
		if c.MaxSkew < 1 {
			errs = append(errs, field.Invalid(path.Child("maxSkew"), c.MaxSkew, "must be at least 1"))
		}
		actions := []corev1.UnsatisfiableConstraintAction{corev1.DoNotSchedule, corev1.ScheduleAnyway}
		if !slices.Contains(actions, c.WhenUnsatisfiable) {
			errs = append(errs, field.NotSupported(path.Child("whenUnsatisfiable"), c.WhenUnsatisfiable, actions))
		}
	}
	if a, path := spec.Affinity, field.NewPath("spec", "affinity"); a != nil {
		if a.PodAffinity != nil {
			errs = append(errs, validatePodAffinity(*a.PodAffinity, path.Child("podAffinity"))...)
		}
		if a.PodAntiAffinity != nil {
			errs = append(errs, validatePodAffinity(corev1.PodAffinity(*a.PodAntiAffinity), path.Child("podAntiAffinity"))...)
		}
		if a.NodeAffinity != nil {
			found = nodeAffinityProblems(a.NodeAffinity, path.Child("nodeAffinity"))
		}
	}
	for _, err := range errs {
		found = append(found, err.Error())
	}
	return found
}

const (
	required  = "requiredDuringSchedulingIgnoredDuringExecution"
	preferred = "preferredDuringSchedulingIgnoredDuringExecution"
)

func validateTopology(key string, selector *metav1.LabelSelector, path *field.Path) field.ErrorList {
	return append(metavalidation.ValidateLabelName(key, path.Child("topologyKey")),
		metavalidation.ValidateLabelSelector(selector, metavalidation.LabelSelectorValidationOptions{}, path.Child("labelSelector"))...)
}

func validateWeight(weight int32, path *field.Path) field.ErrorList {
	if weight < 1 || weight > 100 {
		return field.ErrorList{field.Invalid(path.Child("weight"), weight, "must be from 1 to 100")}
	}
	return nil
}

func validatePodAffinity(a corev1.PodAffinity, path *field.Path) (errs field.ErrorList) {
	for i, term := range a.RequiredDuringSchedulingIgnoredDuringExecution {
		errs = append(errs, validateTopology(term.TopologyKey, term.LabelSelector, path.Child(required).Index(i))...)
	}
	for i, weighted := range a.PreferredDuringSchedulingIgnoredDuringExecution {
		at, term := path.Child(preferred).Index(i), weighted.PodAffinityTerm
		errs = slices.Concat(errs, validateWeight(weighted.Weight, at),
			validateTopology(term.TopologyKey, term.LabelSelector, at.Child("podAffinityTerm")))
	}
	return errs
}

func nodeAffinityProblems(a *corev1.NodeAffinity, path *field.Path) (found []string) {
	if selector := a.RequiredDuringSchedulingIgnoredDuringExecution; selector != nil {
		if _, err := nodeaffinity.NewNodeSelector(selector, field.WithPath(path.Child(required))); err != nil {
			found = append(found, err.Error())
		}
		if len(selector.NodeSelectorTerms) == 0 {
			found = append(found, fmt.Sprintf("%s is empty: add a term or remove the rule", path.Child(required, "nodeSelectorTerms")))
		}
	}
	terms := a.PreferredDuringSchedulingIgnoredDuringExecution
	if _, err := nodeaffinity.NewPreferredSchedulingTerms(terms, field.WithPath(path.Child(preferred))); err != nil {
		found = append(found, err.Error())
	}
	for i, term := range terms {
		for _, err := range validateWeight(term.Weight, path.Child(preferred).Index(i)) {
			found = append(found, err.Error())
		}
	}
	return found
}
