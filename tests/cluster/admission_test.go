package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

const (
	limitsMessage = "each container needs a memory limit"
	limitsPolicy  = `
kind: ValidatingAdmissionPolicy
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}]
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
  validations:
    - message: %[2]s
      expression: "(object.spec.containers + object.spec.?initContainers.orValue([])).all(c, c.?resources.?limits.?memory.hasValue())"
---
kind: ValidatingAdmissionPolicyBinding
spec: {policyName: %[1]s, validationActions: [Deny]}
`
)

// The operator's init container for restores has no limits, so the policy admits the running members but not their successors.
func TestAdmissionPolicyAndARestore(t *testing.T) {
	c := &cell{tenant: connectParallel(t).install(t, map[string]any{"replicas": 1})}
	backup := c.backUpThenChange(c.tenant)
	c.requireMemoryLimits()
	c.newPlugin().awaitExit(exitFailed, backupsv1alpha1.ReasonMembersNotAdmitted, "check", "-n", c.namespace)
	undisturbed := c.inventory()
	end := c.awaitEnd(c.restore(backup, map[string]any{"method": "Replace"}))
	require.Equal(t, backupsv1alpha1.ReasonMembersNotAdmitted, end.reason, "%s", end)
	require.Contains(t, end.message, limitsMessage)
	require.Contains(t, end.message, "LimitRange")
	require.Equal(t, undisturbed, c.inventory())

	require.NoError(t, c.Create(t.Context(), &corev1.LimitRange{ObjectMeta: c.meta("defaults"), Spec: corev1.LimitRangeSpec{
		Limits: []corev1.LimitRangeItem{
			{Type: corev1.LimitTypeContainer, Default: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("512Mi")}},
		},
	}}))
	c.mustSucceed(c.restore(backup, map[string]any{"method": "Replace"}))
	c.checkData(c.tenant, true)
}

// createPolicy creates an admission policy and its binding, both with the name of the namespace.
func (tn *tenant) createPolicy(documents string) {
	t := tn.t
	for document := range strings.SplitSeq(documents, "---") {
		u := &unstructured.Unstructured{}
		require.NoError(t, yaml.Unmarshal([]byte(document), &u.Object))
		u.SetAPIVersion("admissionregistration.k8s.io/v1")
		u.SetName(tn.namespace)
		require.NoError(t, tn.Create(t.Context(), u))
		t.Cleanup(func() { require.NoError(t, tn.Delete(context.Background(), u)) })
	}
}

func (tn *tenant) requireMemoryLimits() {
	tn.createPolicy(fmt.Sprintf(limitsPolicy, tn.namespace, limitsMessage))
	eventually(tn.t, "the policy to apply", func(ctx context.Context) error {
		err := tn.Create(ctx, &corev1.Pod{ObjectMeta: tn.meta("probe"), Spec: podsOf("probe", "").Spec}, client.DryRunAll)
		return unless(err != nil && strings.Contains(err.Error(), limitsMessage), "a Pod without limits gets: %v", err)
	})
}

// The namespace is above its quota, so an evicted member could not return. The update continues once the quota fits exactly.
func TestAdmissionQuotaAndARollingUpdate(t *testing.T) {
	c := &cell{tenant: connectParallel(t).install(t, map[string]any{"resources": map[string]any{"memory": "512Mi"}})}
	quota := &corev1.ResourceQuota{ObjectMeta: c.meta("pool")}
	quota.Spec.Hard = corev1.ResourceList{corev1.ResourceLimitsMemory: resource.MustParse("1Gi")}
	require.NoError(t, c.Create(t.Context(), quota))
	eventually(t, "the quota to be counted", func(ctx context.Context) error {
		return errors.Join(c.Get(ctx, c.key(quota.Name), quota), unless(len(quota.Status.Used) > 0, "it has no usage"))
	})
	undisturbed := c.inventory()
	c.before = c.members()
	j := c.reconfigure("autoCompactionRetention", "7m")
	held := c.await(j, func(p progress) bool { return strings.Contains(p.message, `ResourceQuota "pool"`) })
	require.False(t, held.ended, "%s", held)
	time.Sleep(heldFor)
	require.Equal(t, undisturbed, c.inventory())

	c.patch(quota, `{"spec":{"hard":{"limits.memory":"1536Mi"}}}`)
	c.mustSucceed(j)
	checkRestarted(c, j)
}
