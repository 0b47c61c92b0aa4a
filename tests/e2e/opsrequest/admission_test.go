package opsrequest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const raisingPolicy = `
kind: MutatingAdmissionPolicy
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}]
  matchConditions: [{name: test, expression: "request.namespace in ['ops-admission', 'default']"}]
  mutations:
    - patchType: JSONPatch
      jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/spec/containers/0/resources/requests/cpu', value: '250m'}]"}
---
kind: MutatingAdmissionPolicyBinding
spec: {policyName: ops-admission}
`

func raiseCPURequests(t *testing.T) {
	for document := range strings.SplitSeq(raisingPolicy, "---") {
		u := &unstructured.Unstructured{}
		require.NoError(t, yaml.Unmarshal([]byte(document), &u.Object))
		u.SetAPIVersion("admissionregistration.k8s.io/v1")
		u.SetName("ops-admission")
		require.NoError(t, platform.Client.Create(t.Context(), u))
		t.Cleanup(func() { _ = platform.Client.Delete(context.Background(), u) })
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		pod := &corev1.Pod{Namespace: "default", Name: "raised"}
		pod.Spec.Containers = []corev1.Container{{Name: "c", Image: "c"}}
		pod.Spec.Containers[0].Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1m")}
		require.NoError(c, platform.Client.Create(t.Context(), pod, client.DryRunAll))
		require.Equal(c, "250m", pod.Spec.Containers[0].Resources.Requests.Cpu().String())
	}, 2*time.Minute, harness.Poll)
}

// Admission raises the CPU requests, and a quota covers the memory limits. No quota controller runs, so the test writes the usage.
func TestMembersAreEvictedOnlyIfTheirSuccessorsAreAdmitted(t *testing.T) {
	stage.Parallel(t, platform)
	raiseCPURequests(t)
	values := harness.Quick(3)
	values["changes"] = "Automatic"
	values["resources"] = map[string]any{"cpu": "1", "memory": "512Mi"}
	tenant := newTenant(t, "ops-admission", 3, values)
	ctx := t.Context()
	in := client.InNamespace(tenant.Namespace)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		cluster, err := tenant.Cluster(ctx)
		require.NoError(c, err)
		require.True(c, meta.IsStatusConditionTrue(cluster.Status.Conditions, "MembersCurrent"), "%+v", cluster.Status.Conditions)
	}, 2*time.Minute, harness.Poll)
	requests := &opsv1alpha1.EtcdOpsRequestList{}
	require.NoError(t, tenant.Client.List(ctx, requests, in))
	require.Empty(t, requests.Items, "admission would give the same Pods again")

	quota := &corev1.ResourceQuota{Namespace: tenant.Namespace, Name: "pool"}
	require.NoError(t, tenant.Client.Create(ctx, quota))
	allow := func(hard string) {
		patch := fmt.Sprintf(`{"status":{"hard":{"limits.memory":%q},"used":{"limits.memory":"1536Mi"}}}`, hard)
		require.NoError(t, tenant.Client.Status().Patch(ctx, quota, client.RawPatch("application/merge-patch+json", []byte(patch))))
	}
	awaitMessage := func(part string, pods int) {
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			require.NoError(c, tenant.Client.List(ctx, requests, in))
			require.Len(c, requests.Items, 1)
			require.Contains(c, requests.Items[0].Status.Message, part)
		}, 2*time.Minute, harness.Poll)
		list := &corev1.PodList{}
		require.NoError(t, tenant.Client.List(ctx, list, in))
		require.Len(t, list.Items, pods)
	}
	allow("1Gi")
	values["autoCompactionRetention"] = "7m"
	require.NoError(t, tenant.SetValues(ctx, values))
	awaitMessage(`would not admit restarted members: ResourceQuota "pool" allows 1Gi of limits.memory`, 3)

	// It fits exactly, so a member is evicted. The usage is not lowered, so its Pod is refused.
	allow("1536Mi")
	awaitMessage("exceeded quota: pool", 2)
	allow("8Gi")
	await(t, tenant, &requests.Items[0], opsv1alpha1.Successful)
	for _, m := range membersOf(t, tenant) {
		require.NotContains(t, m.Annotations, opsv1alpha1.AnnotationPodMissing)
	}

	// The members have no init container, so the quota needs no LimitRange.
	values["resources"] = map[string]any{"cpu": "1", "memory": "600Mi"}
	require.NoError(t, tenant.SetValues(ctx, values))
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		require.NoError(c, tenant.Client.List(ctx, requests, in))
		require.Len(c, requests.Items, 2)
	}, 2*time.Minute, harness.Poll)
	for i := range requests.Items {
		await(t, tenant, &requests.Items[i], opsv1alpha1.Successful)
	}
}
