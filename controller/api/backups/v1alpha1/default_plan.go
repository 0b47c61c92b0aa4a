package v1alpha1

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// defaultPlanPrefix starts the names that are reserved for default Plans. The chart's policy on writes has it too.
const defaultPlanPrefix = "cozy-etcd-default-"

// DefaultPlanName returns the name of the Plan that the controller gives to an etcd without one.
func DefaultPlanName(etcd string) string { return defaultPlanPrefix + etcd }

// EtcdOfDefaultPlan is the inverse of DefaultPlanName, and returns "" for any other name.
func EtcdOfDefaultPlan(plan string) string {
	if etcd, reserved := strings.CutPrefix(plan, defaultPlanPrefix); reserved {
		return etcd
	}
	return ""
}

// IsDefault reports whether a Plan has the name of a default Plan.
func (p *Plan) IsDefault() bool { return EtcdOfDefaultPlan(p.Name) != "" }

// IsOfDefaultPlan reports whether a Backup of an etcd refers to that etcd's default Plan.
func (b *Backup) IsOfDefaultPlan() bool {
	return b.Spec.PlanRef != nil && b.Spec.PlanRef.Name == DefaultPlanName(b.Spec.ApplicationRef.Name)
}

// AnnotationAllowUnprotected on a Namespace opts its etcds out of default Plans, and of the alerts on missing Backups.
// Its value is true, or UnprotectedForRehearsal.
const AnnotationAllowUnprotected = "cozy-etcd.io/allow-unprotected"

// UnprotectedForRehearsal is the value that the rehearsal of a recovery sets, and that a real recovery removes.
const UnprotectedForRehearsal = "rehearsal"

// AllowsUnprotected reports whether a Namespace has opted out with AnnotationAllowUnprotected.
func AllowsUnprotected(namespace metav1.Object) bool {
	value := namespace.GetAnnotations()[AnnotationAllowUnprotected]
	return spelling.IsTrue(value) || value == UnprotectedForRehearsal
}
