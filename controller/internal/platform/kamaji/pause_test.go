package kamaji

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// withDeployment returns a Scaler of a control plane with 2 replicas, and a function that scales its Deployment as Kamaji would.
func withDeployment(t *testing.T, annotations map[string]string) (s Scaler, deploy func(int32)) {
	t.Helper()
	tcp := tenantControlPlane(int64(2))
	tcp.SetAnnotations(annotations)
	d := &appsv1.Deployment{Namespace: "a", Name: "kube"}
	d.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(tcp, tcp.GroupVersionKind())}
	d.Spec.Replicas = new(int32(2))
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(tcp, d).Build()
	return Scaler{Client: c, Reader: deps.Uncached{Reader: c}, Job: "job"}, func(replicas int32) {
		d.Spec.Replicas = &replicas
		require.NoError(t, c.Update(t.Context(), d))
	}
}

func stop(t *testing.T, s Scaler) *ControlPlane {
	t.Helper()
	for range 3 {
		require.NoError(t, s.Stop(t.Context(), get(t, s)))
	}
	return get(t, s)
}

func setReplicasBack(t *testing.T, s Scaler) {
	t.Helper()
	patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"controlPlane":{"deployment":{"replicas":2}}}}`))
	require.NoError(t, s.Client.Patch(t.Context(), get(t, s).object, patch))
}

func TestKamajiIsPausedOnlyWhileTheDeploymentIsAtZero(t *testing.T) {
	s, deploy := withDeployment(t, nil)
	p := stop(t, s)
	require.False(t, p.Observed.WantsServers || p.Observed.Paused || p.Observed.Stopped(),
		"a paused Kamaji would never scale the Deployment down")
	deploy(0)
	require.True(t, stop(t, s).Observed.Stopped())

	setReplicasBack(t, s)
	require.True(t, stop(t, s).Observed.Stopped(), "replicas do not matter under the pause")
	deploy(2) // by a reconcile that had begun before the pause
	p = stop(t, s)
	require.False(t, p.Observed.WantsServers || p.Observed.Paused || p.Observed.Stopped())
	deploy(0)

	require.NoError(t, s.ScaleUp(t.Context(), stop(t, s)))
	require.True(t, get(t, s).Observed.WantsServers)
	require.Empty(t, get(t, s).object.GetAnnotations())
}

func TestForeignPauseIsReportedAndNeverLifted(t *testing.T) {
	s, deploy := withDeployment(t, map[string]string{kamajiPaused: "true"})
	require.Contains(t, stop(t, s).Observed.Blocked, kamajiPaused)
	deploy(0)
	require.NoError(t, s.ScaleUp(t.Context(), stop(t, s)))
	require.Equal(t, map[string]string{kamajiPaused: "true"}, get(t, s).object.GetAnnotations())
}

func TestAJobDoesNotTakeOverAControlPlaneThatAnotherLeftStopped(t *testing.T) {
	c := released(t, "replicas-3")
	s := Scaler{Client: c, Reader: deps.Uncached{Reader: c}, Job: "second"}
	require.True(t, stop(t, s).Observed.Stopped())
	setReplicasBack(t, s)
	p := stop(t, s)
	require.True(t, p.Observed.Stopped())
	require.False(t, p.Observed.ScaledDownByJob, "it may be half restored, so a failure of this job must not start it")
}
