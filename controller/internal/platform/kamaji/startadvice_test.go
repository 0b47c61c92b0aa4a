package kamaji

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// leftStoppedByCozystack returns a fake API server with the application prod, whose owner has the given annotations.
func leftStoppedByCozystack(annotations map[string]string, more ...client.Object) (client.Client, *kamajiv1alpha1.TenantControlPlane) {
	kind := schema.GroupVersionKind{Group: ownerGroup, Version: "v1alpha1", Kind: ownerKind}
	owner := apis.Unstructured(kind)
	owner.SetNamespace("a")
	owner.SetName("kubernetes-prod")
	owner.SetAnnotations(annotations)
	tcp := &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: "kubernetes-prod"}
	tcp.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, kind)}
	tcp.Annotations = map[string]string{backupsv1alpha1.AnnotationAsleepFor: "job", backupsv1alpha1.AnnotationReplicasBefore: "2"}
	tcp.Spec.ControlPlane.Deployment.Replicas = new(int32(0))
	return fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(append(more, owner, tcp)...).Build(), tcp
}

func TestTheAdviceUndoesWhatCozystackHasStopped(t *testing.T) {
	suspended := func(name, cluster string) client.Object {
		release := fluxv2.WholeRelease()
		release.SetNamespace("a")
		release.SetName(name)
		release.SetAnnotations(map[string]string{AnnotationCozystackSuspended: "true"})
		release.Object["spec"] = map[string]any{"values": map[string]any{"cluster": cluster}}
		return release
	}
	stopped := map[string]string{AnnotationCozystackReplicasBefore: "2"}
	advice := func(annotations map[string]string, more ...client.Object) string {
		c, tcp := leftStoppedByCozystack(annotations, more...)
		text, err := StartAdvice(t.Context(), c, tcp)
		require.NoError(t, err)
		return text
	}

	require.Empty(t, advice(nil))
	require.Contains(t, advice(map[string]string{AnnotationCozystackReplicasBefore: CozystackReplicasUnset}), `"replicas":null`)
	require.Contains(t, advice(stopped, suspended("kubernetes-prod", ""), suspended("pool", "prod"), suspended("other", "dev")),
		`kubectl -n a patch kamajicontrolplane kubernetes-prod --type=merge -p '{"metadata":{"annotations":{"`+
			AnnotationCozystackReplicasBefore+`":null}},"spec":{"replicas":2}}' && `+
			`kubectl -n a patch helmrelease kubernetes-prod pool --type=merge -p '{"metadata":{"annotations":{"`+
			AnnotationCozystackSuspended+`":null}},"spec":{"suspend":false}}'`)

	withoutDisks := advice(stopped, &appsv1.Deployment{Namespace: "a", Name: "kubernetes-prod-cluster-autoscaler", Annotations: stopped})
	require.Contains(t, withoutDisks, `{"etcd":false}`)
	require.NotContains(t, withoutDisks, "kubectl")
}

func TestAControlPlaneThatCozystackHasStoppedTooIsNotScaledUp(t *testing.T) {
	c, tcp := leftStoppedByCozystack(map[string]string{AnnotationCozystackReplicasBefore: "2"})
	scaler := Scaler{Client: c, Reader: deps.Uncached{Reader: c}, Job: "job"}
	before, err := scaler.Get(t.Context(), QualifiedName(tcp))
	require.NoError(t, err)
	require.NoError(t, scaler.ScaleUp(t.Context(), before))
	after, err := scaler.Get(t.Context(), QualifiedName(tcp))
	require.NoError(t, err)
	require.False(t, after.Observed.WantsServers)
	require.False(t, after.Observed.ScaledDownByJob)
}
