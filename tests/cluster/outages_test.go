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
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

const (
	hasTeamLabel = "object.metadata.?labels.?team.hasValue()"
	addTeamLabel = `{"metadata":{"labels":{"team":"platform"}}}`
)

// TestOutages has the circumstances that are more than the denial of one write, and in which a restore must not leave
// an etcd or a control plane down.
func TestOutages(t *testing.T) {
	c := connect(t)
	t.Run("unlabeled-claim", func(t *testing.T) { replaceWithAnUnlabeledClaim(t, c) })
	t.Run("unlabeled-deployment", func(t *testing.T) { restoreAnUnlabeledControlPlane(t, c) })
	t.Run("unlabeled-namespace", func(t *testing.T) { restoreADeletedClusterInAnUnlabeledNamespace(t, c) })
	t.Run("slow-start", func(t *testing.T) { restoreWhileAPIServersStartSlowly(t, c) })
	t.Run("stamped-annotation", func(t *testing.T) { restoreUnderAStampedAnnotation(t, c) })
	t.Run("stamped-label", func(t *testing.T) { restoreUnderAStampedLabel(t, c) })
	t.Run("stamped-namespace", func(t *testing.T) { replaceInAStampedNamespace(t, c) })
	t.Run("two-control-planes", func(t *testing.T) { stopTwoControlPlanes(t, c) })
}

func replaceWithAnUnlabeledClaim(t *testing.T, c *cluster) {
	tn := c.installLight(t, map[string]any{"replicas": 1, "changes": "Off"})
	backup := tn.backUpThenChange(tn)
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: tn.meta("data-" + tn.members()[0].Name)}
	tn.refuseUnless(hasTeamLabel, "CREATE persistentvolumeclaims", "UPDATE persistentvolumeclaims")
	tn.upgrade("podLabels", map[string]any{"team": "platform"})

	end := tn.awaitEnd(tn.restore(backup, map[string]any{"method": "Replace"}))
	require.Contains(t, end.message, "label persistentvolumeclaim "+claim.Name)
	tn.requireCheckFinds(denialMessage)
	tn.checkData(tn, false)

	tn.patch(claim, addTeamLabel)
	tn.mustReplace(backup)
}

func restoreAnUnlabeledControlPlane(t *testing.T, c *cluster) {
	b := newLiveBench(t, c)
	undisturbed := (&cell{tenant: b.tenant}).inventory()
	b.refuseUnless(hasTeamLabel, "UPDATE deployments", "CREATE pods")

	end := b.awaitEnd(b.restoreLive(b.backup, map[string]any{"safetySnapshot": false}))
	require.Equal(t, backupsv1alpha1.ReasonSleepRefused, end.reason, end.message)
	b.requireHarmlessRefusal(end, denialMessage, undisturbed)

	const labels = `{"labels":{"team":"platform"}}`
	b.patch(&kamajiv1alpha1.TenantControlPlane{ObjectMeta: b.meta(b.name)},
		`{"spec":{"controlPlane":{"deployment":{"additionalMetadata":`+labels+`,"podAdditionalMetadata":`+labels+`}}}}`)
	eventually(t, "a single API server, with the label", func(ctx context.Context) error {
		pods, err := b.pods(ctx, apiServerLabels)
		if len(pods) != 1 {
			return errors.Join(err, fmt.Errorf("there are %d Pods", len(pods)))
		}
		return unless(ready(pods[0]) && pods[0].Labels["team"] != "", "Pod %s is the old one, or not ready", pods[0].Name)
	})
	b.mustSucceed(b.restoreLive(b.backup, map[string]any{"safetySnapshot": false}))
	b.checkData(b.controlPlane, true)
}

func restoreADeletedClusterInAnUnlabeledNamespace(t *testing.T, c *cluster) {
	tn := c.installLight(t, map[string]any{"replicas": 1})
	backup := tn.backUpThenChange(tn)
	require.NoError(t, tn.Delete(t.Context(), &etcdv1alpha2.EtcdCluster{ObjectMeta: tn.meta(release)}))
	tn.refuseUnless(hasTeamLabel, "UPDATE namespaces")

	end := tn.awaitEnd(tn.restore(backup, map[string]any{"method": "Replace"}))
	require.Equal(t, backupsv1alpha1.ReasonFenceMissing, end.reason, end.message)
	require.Contains(t, end.message, denialMessage)
	require.Contains(t, end.message, "kubectl label namespace "+tn.namespace)
	tn.requireCheckFinds(denialMessage)

	tn.patch(&corev1.Namespace{Name: tn.namespace}, addTeamLabel)
	tn.mustReplace(backup)
}

// mutation takes the namespace, an operation, a resource, a CEL expression for the patches, and an object selector.
const mutation = `
metadata: {name: %[1]s-mutation}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    objectSelector: %[5]s
    resourceRules: [{apiGroups: ["*"], apiVersions: ["*"], operations: [%[2]s], resources: [%[3]s]}]
  mutations: [{patchType: JSONPatch, jsonPatch: {expression: %[4]q}}]
---
metadata: {name: %[1]s-mutation}
spec: {policyName: %[1]s-mutation}
`

// Like the pull of an image, a postStart hook keeps the kubelet from stopping a Pod.
func restoreWhileAPIServersStartSlowly(t *testing.T, c *cluster) {
	b := newLiveBench(t, c)
	// Kubernetes admits only a hook that sleeps for less than the grace period.
	const delay = `[JSONPatch{op: "add", path: "/spec/terminationGracePeriodSeconds", value: 81}, ` +
		`JSONPatch{op: "add", path: "/spec/containers/0/lifecycle", value: {"postStart": {"sleep": {"seconds": 80}}}}]`
	const apiServers = "{matchLabels: {kamaji.clastix.io/name: " + controlPlaneName + "}}"
	remove := b.createMutatingPolicy(fmt.Sprintf(mutation, b.namespace, "CREATE", "pods", delay, apiServers))
	eventually(t, "the policy to take effect", func(ctx context.Context) error {
		probe := &corev1.Pod{ObjectMeta: b.meta("probe"), Spec: podsOf("probe", "").Spec}
		probe.Labels = apiServerLabels
		err := b.Create(ctx, probe, client.DryRunAll)
		return unless(probe.Spec.Containers[0].Lifecycle != nil, "a Pod gets no hook (%v)", err)
	})

	restore := b.restoreLive(b.backup, nil)
	last := b.awaitEndOrBlock(restore, `Pods of \S+ are still running`)
	if last.succeeded {
		t.Skip("the Deployment was at zero before the kubelet began to start a replacement")
	}
	remove()
	b.mustSucceed(restore)
	b.checkData(b.controlPlane, true)
}

// stamp has admission give a key of an object's labels or annotations a new value at each write.
func (tn *tenant) stamp(resource string, object client.Object, field string) (remove func()) {
	patches := strings.ReplaceAll(`has(object.metadata.FIELD)
		? [JSONPatch{op: "add", path: "/metadata/FIELD/last-modified", value: oldObject.metadata.resourceVersion}]
		: [JSONPatch{op: "add", path: "/metadata/FIELD", value: {"last-modified": oldObject.metadata.resourceVersion}}]`,
		"FIELD", field)
	removePolicy := tn.createMutatingPolicy(fmt.Sprintf(mutation, tn.namespace, "UPDATE", resource, patches, "{}"))
	awaitStamping := func(want bool) {
		eventually(tn.t, "the API server to reload its policies", func(ctx context.Context) error {
			probe := object.DeepCopyObject().(client.Object)
			unstamp := fmt.Appendf(nil, `{"metadata":{%q:{"last-modified":null}}}`, field)
			err := tn.Patch(ctx, probe, client.RawPatch(types.MergePatchType, unstamp), client.DryRunAll)
			stamped := probe.GetLabels()["last-modified"]+probe.GetAnnotations()["last-modified"] != ""
			return errors.Join(err, unless(stamped == want, "stamped is %t", stamped))
		})
	}
	awaitStamping(true)
	return func() {
		removePolicy()
		awaitStamping(false)
	}
}

func (b liveBench) stampControlPlane(field string) (remove func()) {
	return b.stamp("tenantcontrolplanes", &kamajiv1alpha1.TenantControlPlane{ObjectMeta: b.meta(b.name)}, field)
}

func replaceInAStampedNamespace(t *testing.T, c *cluster) {
	tn := c.installLight(t, map[string]any{"replicas": 1})
	backup := tn.backUpThenChange(tn)
	namespace := &corev1.Namespace{Name: tn.namespace}
	remove := tn.stamp("namespaces", namespace, "annotations")

	end := tn.awaitEnd(tn.restore(backup, map[string]any{"method": "Replace"}))
	require.Equal(t, backupsv1alpha1.ReasonFenceMissing, end.reason, end.message)
	require.Contains(t, end.message, "metadata.annotations.last-modified")
	tn.checkData(tn, false)
	stored := &corev1.Namespace{}
	require.NoError(t, tn.Get(t.Context(), client.ObjectKeyFromObject(namespace), stored))
	require.NotContains(t, stored.Annotations, "fence.cozy-etcd.io/"+release)

	remove()
	tn.mustReplace(backup)
}

func restoreUnderAStampedAnnotation(t *testing.T, c *cluster) {
	b := newLiveBench(t, c)
	b.stampControlPlane("annotations")
	b.mustSucceed(b.restoreLive(b.backup, nil))
	b.checkData(b.controlPlane, true)
}

func restoreUnderAStampedLabel(t *testing.T, c *cluster) {
	b := newLiveBench(t, c)
	undisturbed := (&cell{tenant: b.tenant}).inventory()
	remove := b.stampControlPlane("labels")
	b.requireHarmlessRefusal(b.awaitEnd(b.restoreLive(b.backup, nil)), "metadata.labels.last-modified", undisturbed)

	remove()
	b.mustSucceed(b.restoreLive(b.backup, nil))
	b.checkData(b.controlPlane, true)
}

// stopTwoControlPlanes logs how long the API servers take to stop while clients watch both.
func stopTwoControlPlanes(t *testing.T, c *cluster) {
	c.needKamaji(t)
	tn := c.installLight(t, map[string]any{"replicas": 1})
	first := tn.startControlPlane()
	second := tn.startNamedControlPlane("second")
	second.put("changed", "before")
	backup := tn.backUpThenChange(first)
	second.put("changed", "after")
	for _, plane := range []controlPlane{first, second} {
		defer plane.startProbe(openWatches).stop()
	}

	restore := tn.restore(backup, map[string]any{"method": "Live", "safetySnapshot": false})
	tn.await(restore, func(now progress) bool { return now.reason == backupsv1alpha1.ReasonSleeping })
	began := time.Now()
	tn.await(restore, func(now progress) bool { return now.reason != backupsv1alpha1.ReasonSleeping })
	t.Logf("RESULT both control planes had stopped after %s", time.Since(began).Round(time.Second))

	tn.mustSucceed(restore)
	tn.checkData(first, true)
	require.Equal(t, "before", second.get("changed"))
}
