package kamaji

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

func object(version, kind, name string, spec map[string]any) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	u.SetAPIVersion(version)
	u.SetKind(kind)
	u.SetNamespace("a")
	u.SetName(name)
	u.SetUID("uid")
	return u
}

func plane(replicas any) *unstructured.Unstructured {
	deployment := map[string]any{"other": "kept"}
	if replicas != nil {
		deployment["replicas"] = replicas
	}
	return object("kamaji.clastix.io/v1alpha1", "TenantControlPlane", "kube", map[string]any{"controlPlane": map[string]any{"deployment": deployment}})
}

// A fake client is enough: what counts is which fields are written. Tests with a real API server restore a control plane that sleeps.
func TestAControlPlaneWakesAsItWas(t *testing.T) {
	for name, replicas := range map[string]any{"set": int64(3), "absent": nil} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			owner, tcp := object("controlplane.cluster.x-k8s.io/v1alpha2", "KamajiControlPlane", "kube", nil), plane(replicas)
			tcp.SetOwnerReferences([]metav1.OwnerReference{*metav1.NewControllerRef(owner, owner.GroupVersionKind())})
			c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(owner, tcp).Build()
			k := Keeper{Client: c, Reader: c, Job: "job"}
			look := func() *Plane { p, err := k.Look(ctx, "a/kube"); require.NoError(t, err); return p }
			awake := observed.ControlPlane{Name: "a/kube", Owner: "KamajiControlPlane a/kube", Wanted: true}
			require.Equal(t, awake, look().Seen)

			stale := look()
			require.NoError(t, k.HoldOwner(ctx, look()))
			require.NoError(t, k.PutToSleep(ctx, look()))
			asleep := look().Seen
			require.Equal(t, observed.ControlPlane{Name: "a/kube", Owner: awake.Owner, OwnerHeld: true, OwnerMarked: true, Marked: true}, asleep)
			require.Error(t, k.PutToSleep(ctx, stale), "only what was read is changed")
			other, err := Keeper{Client: c, Reader: c, Job: "another"}.Look(ctx, "a/kube")
			require.NoError(t, err)
			require.False(t, other.Seen.Marked || other.Seen.OwnerMarked)

			// Somebody wakes it, and it is put to sleep once more: what it was at first counts.
			u := look().object
			require.NoError(t, unstructured.SetNestedField(u.Object, int64(7), "spec", "controlPlane", "deployment", "replicas"))
			require.NoError(t, c.Update(ctx, u))
			require.NoError(t, k.PutToSleep(ctx, look()))
			require.NoError(t, k.Wake(ctx, look()))
			require.NoError(t, k.ReleaseOwner(ctx, look()))
			require.Equal(t, awake, look().Seen)
			now, set, _ := unstructured.NestedFieldNoCopy(look().object.Object, "spec", "controlPlane", "deployment", "replicas")
			require.Equal(t, []any{replicas, replicas != nil}, []any{now, set})
			require.Empty(t, look().object.GetAnnotations())
		})
	}
}

func TestAControlPlaneWithoutOwnerOrGone(t *testing.T) {
	ctx := t.Context()
	tcp := plane(int64(1))
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "kube", UID: "d", OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(tcp, tcp.GroupVersionKind())}},
		Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"x": "y"}}}}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "p", Labels: map[string]string{"x": "y"}, OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(d, appsv1.SchemeGroupVersion.WithKind("Deployment"))}}}
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(tcp, d, pod).Build()
	k := Keeper{Client: c, Reader: c, Job: "job"}
	p, err := k.Look(ctx, "a/kube")
	require.NoError(t, err)
	require.Equal(t, observed.ControlPlane{Name: "a/kube", Wanted: true, Servers: 1, Ready: 1, Deployed: 1}, p.Seen)
	require.NoError(t, client.IgnoreNotFound(c.Delete(ctx, tcp)))
	p, err = k.Look(ctx, "a/kube")
	require.NoError(t, err)
	require.Nil(t, p)
}
