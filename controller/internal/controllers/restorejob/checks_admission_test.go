package restorejob

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// requireInitLimits installs a policy that the running members meet, and the restore init container does not.
func (f *fixture) requireInitLimits(message string) {
	f.t.Helper()
	name := metav1.ObjectMeta{Name: "limits-" + f.ns}
	pods := admissionv1.RuleWithOperations{
		Operations: []admissionv1.OperationType{admissionv1.Create},
		Rule:       admissionv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods"}},
	}
	policy := &admissionv1.ValidatingAdmissionPolicy{ObjectMeta: name, Spec: admissionv1.ValidatingAdmissionPolicySpec{
		MatchConstraints: &admissionv1.MatchResources{
			NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: f.ns}},
			ResourceRules:     []admissionv1.NamedRuleWithOperations{{RuleWithOperations: pods}},
		},
		Validations: []admissionv1.Validation{{
			Expression: "object.spec.?initContainers.orValue([]).all(c, has(c.resources.limits))", Message: message,
		}},
	}}
	binding := &admissionv1.ValidatingAdmissionPolicyBinding{ObjectMeta: name, Spec: admissionv1.ValidatingAdmissionPolicyBindingSpec{
		PolicyName: name.Name, ValidationActions: []admissionv1.ValidationAction{admissionv1.Deny},
	}}
	for _, o := range []client.Object{policy, binding} {
		require.NoError(f.t, f.admin.Create(f.t.Context(), o))
		f.t.Cleanup(func() { _ = f.admin.Delete(context.Background(), o) })
	}
	require.Eventually(f.t, func() bool {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: f.ns, Name: "probe"}, Spec: corev1.PodSpec{
			InitContainers: []corev1.Container{{Name: "a", Image: "a"}}, Containers: []corev1.Container{{Name: "b", Image: "b"}},
		}}
		return f.admin.Create(f.t.Context(), pod, client.DryRunAll) != nil
	}, time.Minute, pollInterval)
}

func TestClusterIsKeptIfAPolicyWouldRejectTheRestoredMember(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithResources()
	f.requireInitLimits("every container needs a memory limit")
	before := f.cluster()
	f.create(newJob("refused"))
	ended := f.finish("refused")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonMembersNotAdmitted, condition(ended, "Stalled"), ended.Status.Message)
	require.Contains(t, ended.Status.Message, "every container needs a memory limit")
	require.Contains(t, ended.Status.Message, "a LimitRange with defaults")
	f.requireUntouched(before)

	f.limitRange(container(nil, nil, amounts("memory", "256Mi")))
	f.create(newJob("again"))
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
}

func TestClusterIsKeptIfSuchAPolicyIsAddedDuringTheRestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithResources()
	before := f.cluster()
	f.create(newJob("late"))
	f.run("late", func(*backupsv1alpha1.RestoreJob) bool { return f.suspended() != nil })
	f.requireInitLimits("every container needs a memory limit")
	ended := f.finish("late")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonMembersNotAdmitted, condition(ended, "Stalled"), ended.Status.Message)
	require.Equal(t, before.GetUID(), f.cluster().GetUID())
	require.Nil(t, f.suspended(), "the release is resumed")
}
