package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// A namespaceSelector also selects the Namespace itself, but it does not limit other cluster-scoped kinds.
const labelingPolicy = `
metadata: {name: %[1]s-%[2]s}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    resourceRules:
      - {apiGroups: ["*"], apiVersions: ["*"], resources: ["*"], operations: [CREATE, UPDATE], scope: Namespaced}
      - {apiGroups: ["*"], apiVersions: ["*"], resources: [namespaces, datastores], operations: [UPDATE], resourceNames: [%[1]s]}
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          has(object.metadata.labels)
          ? [JSONPatch{op: "add", path: "/metadata/labels/%[2]s", value: "platform"}]
          : [JSONPatch{op: "add", path: "/metadata/labels", value: {"%[2]s": "platform"}}]
---
metadata: {name: %[1]s-%[2]s}
spec: {policyName: %[1]s-%[2]s}
`

// TestLabelingPolicy runs the main job under a policy that adds a label to each object that is written. Each restore
// gets a policy with a new label, which the existing objects lack.
func TestLabelingPolicy(t *testing.T) {
	c := connectParallel(t)
	c.needKamaji(t)
	tn := c.installLight(t, nil)
	plane := tn.startControlPlane()
	plane.put("note", "older than the policies")

	for _, method := range []string{"Live", "Replace"} {
		tn.labelEveryWrite("team-" + strings.ToLower(method))
		backup := tn.backUpThenChange(plane)
		tn.awaitVerified(backup)
		tn.mustSucceed(tn.restore(backup, map[string]any{"method": method}))
		tn.checkData(plane, true)
		tn.awaitHealthy()
	}
}

// labelEveryWrite has admission add a label to the tenant's Namespace, its DataStore and all objects in the namespace.
func (tn *tenant) labelEveryWrite(label string) {
	tn.t.Helper()
	tn.createMutatingPolicy(fmt.Sprintf(labelingPolicy, tn.namespace, label))
	for _, probe := range []client.Object{
		&corev1.Namespace{Name: tn.namespace},
		&corev1.ServiceAccount{ObjectMeta: tn.meta("default")},
	} {
		eventually(tn.t, "the policy to take effect", func(ctx context.Context) error {
			noChange := client.RawPatch(types.MergePatchType, []byte("{}"))
			if err := tn.Patch(ctx, probe, noChange, client.DryRunAll); err != nil {
				return err
			}
			return unless(probe.GetLabels()[label] != "", "a %T gets no label", probe)
		})
	}
}

const (
	claimMessage = "each claim needs the label team"
	claimPolicy  = `
kind: ValidatingAdmissionPolicy
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [persistentvolumeclaims], operations: [CREATE]}]
  validations:
    - message: %[2]s
      expression: object.metadata.?labels.?team.hasValue()
---
kind: ValidatingAdmissionPolicyBinding
spec: {policyName: %[1]s, validationActions: [Deny]}
`
)

// TestClaimPolicy adds a policy that would refuse the claims of a recreated cluster.
func TestClaimPolicy(t *testing.T) {
	c := connectParallel(t)
	t.Run("healthy", func(t *testing.T) {
		t.Parallel()
		owner := c.installLight(t, map[string]any{"replicas": 1}).newPlugin()
		owner.protect()
		backup := owner.backUpThenChange(owner)
		owner.awaitExit(0, "", "check", "-n", owner.namespace)

		owner.refuseClaimsThenLabelThem(backup)
		owner.awaitExit(0, "", "check", "-n", owner.namespace)
		owner.mustReplace(backup)
	})
	t.Run("member-down", func(t *testing.T) {
		t.Parallel()
		// With automatic changes, the controller would repair the member as soon as the values change.
		owner := c.installLight(t, map[string]any{"changes": "Off"}).newPlugin()
		backup := owner.backUpThenChange(owner)
		makePending(&cell{tenant: owner.tenant, member: owner.follower()})

		owner.refuseClaimsThenLabelThem(backup)
		require.Len(t, slices.DeleteFunc(owner.members(), ready), 1, "one member must still be down")
		owner.mustReplace(backup)
	})
}

// refuseClaimsThenLabelThem checks that the policy fails both check and a Replace, and then follows the remedy.
func (p pluginUser) refuseClaimsThenLabelThem(backup string) {
	observer := &cell{tenant: p.tenant}
	undisturbed := observer.inventory()
	p.requireLabelOnClaims()

	code, output := p.runForExit("check", "-n", p.namespace)
	require.Equal(p.t, exitFailed, code, output)
	require.Contains(p.t, strings.Join(strings.Fields(output), " "), claimMessage)

	end := p.awaitEnd(p.restore(backup, map[string]any{"method": "Replace"}))
	require.False(p.t, end.succeeded, "%s", end)
	require.Contains(p.t, end.message, claimMessage)
	require.Contains(p.t, end.message, "podLabels")
	require.Equal(p.t, undisturbed, observer.inventory())
	p.checkData(p.tenant, false)

	p.upgrade("podLabels", map[string]any{"team": "platform"})
}

func (tn *tenant) requireLabelOnClaims() {
	existing := &corev1.PersistentVolumeClaim{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key("data-"+tn.members()[0].Name), existing))
	tn.createPolicy(fmt.Sprintf(claimPolicy, tn.namespace, claimMessage))
	eventually(tn.t, "the policy to take effect", func(ctx context.Context) error {
		claim := &corev1.PersistentVolumeClaim{ObjectMeta: tn.meta("probe"), Spec: existing.Spec}
		err := tn.Create(ctx, claim, client.DryRunAll)
		return unless(mentions(err, claimMessage), "a claim without the label gets: %v", err)
	})
}

func mentions(err error, text string) bool {
	return err != nil && strings.Contains(err.Error(), text)
}

// mustReplace restores a Backup of backUpThenChange with the method Replace, and checks the data.
func (tn *tenant) mustReplace(backup string) {
	tn.t.Helper()
	tn.mustSucceed(tn.restore(backup, map[string]any{"method": "Replace"}))
	tn.checkData(tn, true)
}
