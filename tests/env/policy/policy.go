// Package policy installs admission policies like those of a cluster's administrator.
package policy

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// Denial is the message of every policy.
	Denial = "the administrator's policy says no"
	// HasTeamLabel requires the label "team".
	HasTeamLabel = "'team' in object.metadata.?labels.orValue({})"
)

// Rule admits an operation on a resource only if a CEL expression is true.
type Rule struct {
	Operation admissionv1.OperationType
	Resource  string
	Requires  string
	// Reason is the reason of a denial. The default is Forbidden.
	Reason metav1.StatusReason
}

// Enforce applies the rule to a namespace, and to cluster-scoped objects whose names start with "NAMESPACE-". It returns
// once the API server enforces the rule, which lasts until the test ends.
func (r Rule) Enforce(t *testing.T, c client.Client, namespace string) {
	t.Helper()
	name := namespace + "-" + strings.ToLower(string(r.Operation)) + "-" + r.Resource
	inScope := fmt.Sprintf("has(request.namespace) ? request.namespace == '%[1]s' : request.name.startsWith('%[1]s-')",
		namespace)

	// The policy also refuses one ConfigMap, which shows when it is loaded.
	probe := &corev1.ConfigMap{Namespace: namespace, Name: name}
	policy := &admissionv1.ValidatingAdmissionPolicy{Name: name}
	policy.Spec.MatchConstraints = &admissionv1.MatchResources{ResourceRules: []admissionv1.NamedRuleWithOperations{
		matching(r.Operation, r.Resource),
		matching(admissionv1.Create, "configmaps", probe.Name),
	}}
	policy.Spec.MatchConditions = []admissionv1.MatchCondition{{Name: "in-scope", Expression: inScope}}
	policy.Spec.Validations = []admissionv1.Validation{{
		Expression: "request.resource.resource != 'configmaps' && (" + r.Requires + ")",
		Reason:     new(cmp.Or(r.Reason, metav1.StatusReasonForbidden)),
		Message:    Denial,
	}}
	binding := &admissionv1.ValidatingAdmissionPolicyBinding{Name: name}
	binding.Spec.PolicyName = name
	binding.Spec.ValidationActions = []admissionv1.ValidationAction{admissionv1.Deny}

	awaitEnforced := func(want bool) {
		require.Eventually(t, func() bool {
			err := c.Create(context.Background(), probe.DeepCopy(), client.DryRunAll)
			enforced := err != nil && strings.Contains(err.Error(), Denial)
			return enforced == want
		}, time.Minute, 150*time.Millisecond, "the API server reloads its policies")
	}
	t.Cleanup(func() { awaitEnforced(false) })
	for _, object := range []client.Object{policy, binding} {
		require.NoError(t, c.Create(t.Context(), object))
		t.Cleanup(func() { require.NoError(t, c.Delete(context.Background(), object)) })
	}
	awaitEnforced(true)
}

func matching(operation admissionv1.OperationType, resource string, names ...string) admissionv1.NamedRuleWithOperations {
	rule := admissionv1.NamedRuleWithOperations{ResourceNames: names,
		Operations: []admissionv1.OperationType{operation},
		Rule:       admissionv1.Rule{APIGroups: []string{"*"}, APIVersions: []string{"*"}, Resources: []string{resource}}}
	return rule
}
