package opsrequest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const labelingPolicy = `
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: label-every-kind}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules: [{apiGroups: ["*"], apiVersions: ["*"], resources: ["*"], operations: [CREATE, UPDATE]}]
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          has(object.metadata.labels)
          ? [JSONPatch{op: "add", path: "/metadata/labels/%[1]s", value: "platform"}]
          : [JSONPatch{op: "add", path: "/metadata/labels", value: {"%[1]s": "platform"}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: label-every-kind}
spec: {policyName: label-every-kind}
`

// labelEveryKind has a policy add this label, instead of any earlier one, to each object that is created or updated
// until the test ends.
func labelEveryKind(t *testing.T, label string) {
	t.Helper()
	objects, err := harness.Parse(fmt.Sprintf(labelingPolicy, label))
	require.NoError(t, err)
	for _, o := range objects {
		require.NoError(t, platform.Apply(t.Context(), o))
		t.Cleanup(func() { require.NoError(t, client.IgnoreNotFound(platform.Client.Delete(context.Background(), o))) })
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		namespace := &corev1.Namespace{Name: "probe"}
		require.NoError(c, platform.Client.Create(t.Context(), namespace, client.DryRunAll))
		require.Contains(c, namespace.Labels, label)
	}, 2*time.Minute, harness.Poll)
}

// requireLabeled requires that each resource has an object with the label.
func requireLabeled(t *testing.T, label string, resources ...string) {
	t.Helper()
	for _, resource := range resources {
		kind, err := platform.Client.RESTMapper().KindFor(schema.ParseGroupResource(resource).WithVersion(""))
		require.NoError(t, err)
		list := &metav1.PartialObjectMetadataList{}
		list.SetGroupVersionKind(kind)
		require.NoError(t, platform.Client.List(t.Context(), list, client.HasLabels{label}))
		assert.NotEmpty(t, list.Items, "no %s have the label %s", resource, label)
	}
}
