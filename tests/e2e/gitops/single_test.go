package gitops

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const autoscalerCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: verticalpodautoscalers.autoscaling.k8s.io, annotations: {api-approved.kubernetes.io: unapproved}}
spec:
  group: autoscaling.k8s.io
  scope: Namespaced
  names: {kind: VerticalPodAutoscaler, plural: verticalpodautoscalers}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`

// autoscaler creates a VerticalPodAutoscaler for the tenant's cluster. Nothing acts on it.
func autoscaler(t *testing.T, namespace string) *unstructured.Unstructured {
	t.Helper()
	crd := &unstructured.Unstructured{}
	require.NoError(t, yaml.Unmarshal([]byte(autoscalerCRD), crd))
	require.NoError(t, platform.Client.Create(t.Context(), crd))
	t.Cleanup(func() { require.NoError(t, platform.Client.Delete(context.Background(), crd)) })
	vpa := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "autoscaling.k8s.io/v1", "kind": "VerticalPodAutoscaler",
		"metadata": map[string]any{"namespace": namespace, "name": "etcd"},
		"spec":     map[string]any{"targetRef": map[string]any{"kind": "EtcdCluster", "name": harness.ReleaseName}},
	}}
	require.Eventually(t, func() bool { return platform.Client.Create(t.Context(), vpa) == nil }, time.Minute, harness.Poll)
	return vpa
}

// fakeAutoscaledPods gives the Pods an autoscaler's annotation, and other resources than their members have. The fake nodes
// cannot resize a Pod, so it changes the members.
func fakeAutoscaledPods(t *testing.T, namespace string) {
	t.Helper()
	members := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, platform.Client.List(t.Context(), members, client.InNamespace(namespace)))
	for i := range members.Items {
		member := &members.Items[i]
		pod := &corev1.Pod{Namespace: namespace, Name: member.Name}
		require.NoError(t, platform.Client.Patch(t.Context(), pod, mergePatch(`{"metadata":{"annotations":{"vpaUpdates":"cpu"}}}`)))
		require.NoError(t, platform.Client.Patch(t.Context(), member, mergePatch(`{"spec":{"resources":{"requests":{"cpu":"7m"}}}}`)))
	}
}

func awaitMembersCurrent(t *testing.T, tenant *harness.Tenant, reason string) {
	t.Helper()
	require.Eventually(t, func() bool {
		cluster, err := tenant.Cluster(t.Context())
		if err != nil {
			return false
		}
		c := meta.FindStatusCondition(cluster.Status.Conditions, "MembersCurrent")
		return c != nil && c.ObservedGeneration == cluster.Generation && c.Reason == reason
	}, time.Minute, harness.Poll, reason)
}

// The controller must react to each step promptly, without waiting for the ten-minute resync or getting stuck.
func TestSingleMemberFollowsAutoscalerDowntimeAndZeroReplicas(t *testing.T) {
	stage.Parallel(t, platform)
	tenant := install(t, "gitops-single", values(1, true, map[string]any{
		"gitops": map[string]any{"enabled": true, "deletionPolicy": "Delete"},
	}))
	e := await(t, tenant, gitopsv1alpha1.Current, 1)
	push := func(patch string) { require.NoError(t, platform.Client.Patch(t.Context(), e, mergePatch("%s", patch))) }
	vpa := autoscaler(t, tenant.Namespace)
	fakeAutoscaledPods(t, tenant.Namespace)

	push(`{"spec":{"resources":{"limits":{"memory":"700Mi"}}}}`)
	awaitReason(t, tenant, gitopsv1alpha1.ReasonCurrent, "")
	awaitMembersCurrent(t, tenant, "ResourcesAutoscaled")
	require.NoError(t, platform.Client.Delete(t.Context(), vpa))
	awaitReason(t, tenant, gitopsv1alpha1.ReasonRequestFailed, opsv1alpha1.AnnotationAllowDowntime)

	push(`{"metadata":{"annotations":{"cozy-etcd.io/allow-downtime":"true"}}}`)
	awaitReason(t, tenant, gitopsv1alpha1.ReasonCurrent, "")
	require.Equal(t, []string{"700Mi"}, memoryOf(t, tenant))

	push(`{"spec":{"replicas":0}}`)
	awaitReason(t, tenant, gitopsv1alpha1.ReasonCurrent, "0 members")
	awaitMembersCurrent(t, tenant, opsv1alpha1.ReasonAllMembersCurrent)
	push(`{"spec":{"replicas":1,"resources":{"limits":{"memory":"800Mi"}}}}`)
	awaitReason(t, tenant, gitopsv1alpha1.ReasonCurrent, "1 member matches")
	require.Equal(t, []string{"800Mi"}, memoryOf(t, tenant))

	push(`{"spec":{"version":"3.7.0"}}`)
	awaitReason(t, tenant, gitopsv1alpha1.ReasonWaitingForRequest, "cannot restore backups of etcd 3.7")
	push(`{"spec":{"version":"3.6.18"}}`)
	awaitReason(t, tenant, gitopsv1alpha1.ReasonCurrent, "")
}
