package speccheck

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// These are the names of the two lists of terms in an affinity.
const (
	requiredField  = "requiredDuringSchedulingIgnoredDuringExecution"
	preferredField = "preferredDuringSchedulingIgnoredDuringExecution"
)

// Kubernetes accepts these weights for a preferred term.
const (
	minWeight = 1
	maxWeight = 100
)

// placementProblems finds scheduling rules that the CRD accepts, but with which no member's Pod could be created or
// scheduled.
func placementProblems(spec etcdv1alpha2.EtcdClusterSpec) []string {
	var found []string
	errs := validateSpreadConstraints(spec.TopologySpreadConstraints)
	for i, toleration := range spec.Tolerations {
		errs = append(errs, validateToleration(toleration, field.NewPath("spec", "tolerations").Index(i))...)
	}

	if affinity := spec.Affinity; affinity != nil {
		path := field.NewPath("spec", "affinity")
		if affinity.PodAffinity != nil {
			errs = append(errs, validatePodAffinity(*affinity.PodAffinity, path.Child("podAffinity"))...)
		}
		if affinity.PodAntiAffinity != nil {
			antiAffinity := corev1.PodAffinity(*affinity.PodAntiAffinity) // The two types have the same fields.
			errs = append(errs, validatePodAffinity(antiAffinity, path.Child("podAntiAffinity"))...)
		}
		if affinity.NodeAffinity != nil {
			found = nodeAffinityProblems(affinity.NodeAffinity, path.Child("nodeAffinity"))
		}
	}

	for _, err := range errs {
		found = append(found, err.Error())
	}
	return found
}

func validateSpreadConstraints(constraints []corev1.TopologySpreadConstraint) field.ErrorList {
	actions := []corev1.UnsatisfiableConstraintAction{corev1.DoNotSchedule, corev1.ScheduleAnyway}

	var errs field.ErrorList
	for i, constraint := range constraints {
		path := field.NewPath("spec", "topologySpreadConstraints").Index(i)
		errs = append(errs, validateTopology(constraint.TopologyKey, constraint.LabelSelector, path)...)
		if constraint.MaxSkew < 1 {
			errs = append(errs, field.Invalid(path.Child("maxSkew"), constraint.MaxSkew, "must be at least 1"))
		}
		if action := constraint.WhenUnsatisfiable; !slices.Contains(actions, action) {
			errs = append(errs, field.NotSupported(path.Child("whenUnsatisfiable"), action, actions))
		}
	}
	return errs
}

func validateToleration(toleration corev1.Toleration, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	invalid := func(name string, value any, remedy string) {
		errs = append(errs, field.Invalid(path.Child(name), value, remedy))
	}

	if toleration.Key != "" {
		errs = metavalidation.ValidateLabelName(toleration.Key, path.Child("key"))
	} else if toleration.Operator != corev1.TolerationOpExists {
		invalid("operator", toleration.Operator, "must be Exists if the key is empty")
	}
	switch toleration.Operator {
	case corev1.TolerationOpExists:
		if toleration.Value != "" {
			invalid("value", toleration.Value, "must be empty with the operator Exists")
		}
	case "", corev1.TolerationOpEqual:
		for _, problem := range validation.IsValidLabelValue(toleration.Value) {
			invalid("value", toleration.Value, problem)
		}
	case corev1.TolerationOpLt, corev1.TolerationOpGt: // A feature gate decides whether these are accepted.
	default:
		invalid("operator", toleration.Operator, "must be Equal or Exists")
	}

	effects := []corev1.TaintEffect{
		corev1.TaintEffectNoSchedule, corev1.TaintEffectPreferNoSchedule, corev1.TaintEffectNoExecute,
	}
	if toleration.Effect != "" && !slices.Contains(effects, toleration.Effect) {
		errs = append(errs, field.NotSupported(path.Child("effect"), toleration.Effect, effects))
	} else if toleration.TolerationSeconds != nil && toleration.Effect != corev1.TaintEffectNoExecute {
		invalid("effect", toleration.Effect, "must be NoExecute if tolerationSeconds is set")
	}
	return errs
}

// validateTopology checks the two fields that a spread constraint and a Pod affinity term have in common.
func validateTopology(key string, selector *metav1.LabelSelector, path *field.Path) field.ErrorList {
	keyErrs := metavalidation.ValidateLabelName(key, path.Child("topologyKey"))

	options := metavalidation.LabelSelectorValidationOptions{}
	selectorErrs := metavalidation.ValidateLabelSelector(selector, options, path.Child("labelSelector"))
	return append(keyErrs, selectorErrs...)
}

func validateWeight(weight int32, path *field.Path) field.ErrorList {
	if weight < minWeight || weight > maxWeight {
		return field.ErrorList{field.Invalid(path.Child("weight"), weight, "must be from 1 to 100")}
	}
	return nil
}

func validatePodAffinity(affinity corev1.PodAffinity, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	for i, term := range affinity.RequiredDuringSchedulingIgnoredDuringExecution {
		termPath := path.Child(requiredField).Index(i)
		errs = append(errs, validateTopology(term.TopologyKey, term.LabelSelector, termPath)...)
	}

	for i, weighted := range affinity.PreferredDuringSchedulingIgnoredDuringExecution {
		weightedPath := path.Child(preferredField).Index(i)
		errs = append(errs, validateWeight(weighted.Weight, weightedPath)...)

		term := weighted.PodAffinityTerm
		termPath := weightedPath.Child("podAffinityTerm")
		errs = append(errs, validateTopology(term.TopologyKey, term.LabelSelector, termPath)...)
	}
	return errs
}

// nodeAffinityProblems parses the terms with the scheduler's own code, and adds the checks that this code omits.
func nodeAffinityProblems(affinity *corev1.NodeAffinity, path *field.Path) []string {
	var found []string
	if selector := affinity.RequiredDuringSchedulingIgnoredDuringExecution; selector != nil {
		if _, err := nodeaffinity.NewNodeSelector(selector, field.WithPath(path.Child(requiredField))); err != nil {
			found = append(found, err.Error())
		}
		if len(selector.NodeSelectorTerms) == 0 {
			termsPath := path.Child(requiredField, "nodeSelectorTerms")
			found = append(found, fmt.Sprintf("%s is empty: add a term or remove the rule", termsPath))
		}
	}

	preferred := affinity.PreferredDuringSchedulingIgnoredDuringExecution
	preferredPath := path.Child(preferredField)
	if _, err := nodeaffinity.NewPreferredSchedulingTerms(preferred, field.WithPath(preferredPath)); err != nil {
		found = append(found, err.Error())
	}
	for i, term := range preferred {
		for _, err := range validateWeight(term.Weight, preferredPath.Index(i)) {
			found = append(found, err.Error())
		}
	}
	return found
}
