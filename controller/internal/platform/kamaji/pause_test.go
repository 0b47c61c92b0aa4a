package kamaji

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// withDeployment returns a Scaler of a control plane with 2 replicas, and a function that scales its Deployment as another client.
func withDeployment(t *testing.T, annotations map[string]string) (s Scaler, deploy func(int32)) {
	t.Helper()
	tcp := tenantControlPlane(int64(2))
	tcp.SetAnnotations(annotations)
	d := &appsv1.Deployment{Namespace: "a", Name: "kube"}
	d.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(tcp, tcp.GroupVersionKind())}
	d.Spec.Replicas = new(int32(2))
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(tcp, d).Build()
	return Scaler{Client: c, Reader: deps.Uncached{Reader: c}, Job: "job"}, func(replicas int32) {
		require.NoError(t, c.Get(t.Context(), client.ObjectKeyFromObject(d), d))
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

func TestKamajiNeverSeesZeroReplicas(t *testing.T) {
	s, deploy := withDeployment(t, nil)
	require.NoError(t, s.Stop(t.Context(), get(t, s)))
	p := get(t, s)
	require.True(t, p.Observed.OwnPause && !p.Observed.WantsServers, "one patch pauses it and sets the replicas")
	require.Equal(t, 2, p.Observed.Deployed)
	require.True(t, stop(t, s).Observed.Stopped())

	deploy(2) // by a reconcile that had begun before the pause
	require.False(t, get(t, s).Observed.Stopped())
	require.True(t, stop(t, s).Observed.Stopped())

	require.NoError(t, s.ScaleUp(t.Context(), get(t, s)))
	p = get(t, s)
	require.True(t, p.Observed.WantsServers)
	require.Equal(t, 2, p.Observed.Deployed)
	require.Empty(t, p.object.GetAnnotations())
}

func TestAHalfRestoredControlPlaneStaysAtZeroWithoutThePause(t *testing.T) {
	s, _ := withDeployment(t, nil)
	stop(t, s)
	setReplicasBack(t, s)
	require.True(t, stop(t, s).Observed.Stopped(), "replicas do not matter under the pause")

	require.NoError(t, s.MarkHalfRestored(t.Context(), get(t, s)))
	require.NoError(t, s.Unpause(t.Context(), get(t, s)))
	require.True(t, get(t, s).Observed.ScaledToZero())
}

func TestKamajiStartsAControlPlaneWhoseDeploymentCannotBeScaledUp(t *testing.T) {
	s, _ := withDeployment(t, nil)
	stopped := stop(t, s)
	s.Client = interceptor.NewClient(s.Client.(client.WithWatch), interceptor.Funcs{
		SubResourcePatch: func(context.Context, client.Client, string, client.Object, client.Patch, ...client.SubResourcePatchOption) error {
			return errors.New("denied")
		},
	})
	require.NoError(t, s.ScaleUp(t.Context(), stopped))
	require.True(t, get(t, s).Observed.Starting())
}

func TestForeignPauseIsReportedAndNeverLifted(t *testing.T) {
	s, deploy := withDeployment(t, map[string]string{kamajiPaused: "true"})
	require.Contains(t, stop(t, s).Observed.Blocked, kamajiPaused)
	require.Equal(t, 2, get(t, s).Observed.Deployed)
	deploy(0)
	require.NoError(t, s.ScaleUp(t.Context(), stop(t, s)))
	require.Zero(t, get(t, s).Observed.Deployed)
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
