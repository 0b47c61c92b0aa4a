package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// TestPrivateCA needs a BACKUP_CLASS whose store has a private CA, and that CA in store.caBundle of the controller's chart.
func TestPrivateCA(t *testing.T) {
	tn := connect(t).install(t, map[string]any{"replicas": 1})
	backup := tn.backUpThenChange(tn)
	tn.awaitVerified(backup)

	include := tn.excludeFromCAPolicy()
	member := tn.members()[0].UID
	for _, start := range []func() job{
		tn.backUp, func() job { return tn.restore(backup, map[string]any{"method": "Replace", "safetySnapshot": false}) },
	} {
		end := tn.await(start(), func(progress) bool { return false })
		require.Equal(t, backupsv1alpha1.ReasonStoreUntrusted, end.reason, "does the class's store have a private CA? %s", end)
		require.Contains(t, end.message, "did not mount the CA bundle")
	}
	require.Equal(t, member, tn.members()[0].UID)
	tn.checkData(tn, false)

	include()
	require.NoError(t, tn.Delete(t.Context(), &corev1.ConfigMap{ObjectMeta: tn.meta("cozy-etcd-store-ca")}))
	tn.mustSucceed(tn.restore(backup, map[string]any{"method": "Replace"}))
	tn.checkData(tn, true)
	restored := tn.members()[0]
	isBundle := func(e corev1.EnvVar) bool { return e.Name == "AWS_CA_BUNDLE" }
	require.True(t, slices.ContainsFunc(restored.Spec.InitContainers[1].Env, isBundle), "the container restore")
	require.False(t, slices.ContainsFunc(restored.Spec.Containers[0].Env, isBundle))

	// The member's next Pod starts without the policy, as after an uninstall.
	tn.excludeFromCAPolicy()
	require.NoError(t, tn.Delete(t.Context(), &restored))
	eventually(t, "the member's next Pod", func(ctx context.Context) error {
		pods, err := tn.memberPods(ctx)
		if err != nil {
			return err
		}
		return unless(len(pods) == 1 && pods[0].UID != restored.UID && ready(pods[0]), "it is not ready")
	})
	tn.checkData(tn, true)
}

// excludeFromCAPolicy makes the policy's binding skip the tenant's namespace, until the test ends or calls the result.
func (tn *tenant) excludeFromCAPolicy() (include func()) {
	tn.t.Helper()
	kind := schema.GroupKind{Group: "admissionregistration.k8s.io", Kind: "MutatingAdmissionPolicyBinding"}
	mapping, err := tn.RESTMapper().RESTMapping(kind)
	require.NoError(tn.t, err)
	binding := &unstructured.Unstructured{}
	binding.SetGroupVersionKind(mapping.GroupVersionKind)
	binding.SetName("etcd-store-ca.cozy-etcd.io")
	match := func(resources string, mounted bool) {
		patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{"matchResources":%s}}`, resources))
		require.NoError(tn.t, tn.Patch(context.Background(), binding, patch))
		eventually(tn.t, "the binding to take effect", func(ctx context.Context) error {
			pod := &corev1.Pod{ObjectMeta: tn.meta("dry-run"), Spec: corev1.PodSpec{Containers: []corev1.Container{{
				Name: "snapshot-agent", Image: "none", Command: []string{"/manager", "snapshot-agent"},
				Env: []corev1.EnvVar{{Name: "S3_ENDPOINT", Value: "https://s3.example"}},
			}}}}
			pod.Labels = map[string]string{etcdv1alpha2.LabelCluster: release}
			if err := tn.Create(ctx, pod, client.DryRunAll); err != nil {
				return err
			}
			env := pod.Spec.Containers[0].Env
			return unless(len(env) > 1 == mounted, "the Pod has the variables %v", env)
		})
	}
	include = func() { match("null", true) }
	tn.t.Cleanup(include)
	match(fmt.Sprintf(`{"namespaceSelector":{"matchExpressions":[{"key":%q,"operator":"NotIn","values":[%q]}]}}`,
		corev1.LabelMetadataName, tn.namespace), false)
	return include
}
