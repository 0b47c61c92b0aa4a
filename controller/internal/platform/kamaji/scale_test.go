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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog/actiontest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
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

func tenantControlPlane(replicas any) *unstructured.Unstructured {
	deployment := map[string]any{"other": "kept"}
	if replicas != nil {
		deployment["replicas"] = replicas
	}
	return object("kamaji.clastix.io/v1alpha1", "TenantControlPlane", "kube", map[string]any{
		"controlPlane": map[string]any{"deployment": deployment},
	})
}

// A fake client is enough to check which fields are written. The tests of live restores use a real API server.
func TestScaleUpRestoresThePreviousReplicas(t *testing.T) {
	for name, replicas := range map[string]any{"set": int64(3), "absent": nil} {
		t.Run(name, func(t *testing.T) {
			ctx, logged := actiontest.Capture(t)
			owner := object("controlplane.cluster.x-k8s.io/v1alpha2", "KamajiControlPlane", "kube", nil)
			tcp := tenantControlPlane(replicas)
			tcp.SetOwnerReferences([]metav1.OwnerReference{*metav1.NewControllerRef(owner, owner.GroupVersionKind())})
			c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(owner, tcp).Build()
			s := Scaler{Client: c, Reader: deps.Uncached{Reader: c}, Job: "job"}
			current := func() *ControlPlane { p, err := s.Get(ctx, "a/kube"); require.NoError(t, err); return p }
			running := observed.ControlPlane{Name: "a/kube", Owner: "KamajiControlPlane a/kube", WantsServers: true}
			require.Equal(t, running, current().Observed)

			stale := current()
			require.NoError(t, s.PauseOwner(ctx, current()))
			require.NoError(t, s.Pause(ctx, current()))
			scaledDown := current().Observed
			require.Equal(t, observed.ControlPlane{
				Name: "a/kube", Owner: running.Owner, OwnerSuspended: true, OwnerSuspendedByJob: true, ScaledDownByJob: true,
				Paused: true, OwnPause: true,
			}, scaledDown)
			require.Error(t, s.Pause(ctx, stale), "a stale object is not patched")
			other, err := Scaler{Client: c, Reader: deps.Uncached{Reader: c}, Job: "another"}.Get(ctx, "a/kube")
			require.NoError(t, err)
			require.False(t, other.Observed.ScaledDownByJob || other.Observed.OwnerSuspendedByJob)

			// A user scales it up, and it is scaled to zero again. The original replicas are still the ones restored.
			u := current().object
			require.NoError(t, unstructured.SetNestedField(u.Object, int64(7), "spec", "controlPlane", "deployment", "replicas"))
			require.NoError(t, c.Update(ctx, u))
			require.NoError(t, s.Pause(ctx, current()))
			require.NoError(t, s.ScaleUp(ctx, current()))
			require.NoError(t, s.ResumeOwner(ctx, current()))
			require.Equal(t, running, current().Observed)
			now, set, _ := unstructured.NestedFieldNoCopy(current().object.Object, "spec", "controlPlane", "deployment", "replicas")
			require.Equal(t, []any{replicas, replicas != nil}, []any{now, set})
			require.Empty(t, current().object.GetAnnotations())
			require.Equal(t, []string{
				"Suspend KamajiControlPlane a/kube", "Suspend TenantControlPlane a/kube", "Suspend TenantControlPlane a/kube",
				"ScaleUp TenantControlPlane a/kube", "Resume KamajiControlPlane a/kube",
			}, logged.Actions, "the patch that failed is not logged")
		})
	}
}

func TestReplicasAreAConflictOnlyWhileTheOwnerIsPaused(t *testing.T) {
	ctx := t.Context()
	owner := object("controlplane.cluster.x-k8s.io/v1alpha1", "KamajiControlPlane", "kube", nil)
	tcp := tenantControlPlane(int64(2))
	tcp.SetOwnerReferences([]metav1.OwnerReference{*metav1.NewControllerRef(owner, owner.GroupVersionKind())})
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(owner, tcp).Build()
	s := Scaler{Client: c, Reader: deps.Uncached{Reader: c}, Job: "job"}
	current := func() *ControlPlane {
		p, err := s.Get(ctx, "a/kube")
		require.NoError(t, err)
		return p
	}
	setReplicas := func() {
		changed := current().object
		require.NoError(t, unstructured.SetNestedField(changed.Object, int64(2), replicasPath...))
		require.NoError(t, c.Update(ctx, changed))
	}

	require.NoError(t, s.PauseOwner(ctx, current()))
	require.NoError(t, s.Pause(ctx, current()))
	setReplicas()
	require.NotEmpty(t, current().Observed.ScaledBy)

	require.NoError(t, s.Pause(ctx, current()))
	require.NoError(t, s.ResumeOwner(ctx, current()))
	setReplicas()
	require.Empty(t, current().Observed.ScaledBy)
}

func TestControlPlaneWithoutOwnerOrDeleted(t *testing.T) {
	ctx := t.Context()
	tcp := tenantControlPlane(int64(1))
	labels := map[string]string{"x": "y"}
	d := &appsv1.Deployment{Namespace: "a", Name: "kube", UID: "d"}
	d.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(tcp, tcp.GroupVersionKind())}
	d.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	pod := &corev1.Pod{Namespace: "a", Name: "p", Labels: labels}
	pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(d, appsv1.SchemeGroupVersion.WithKind("Deployment"))}
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(tcp, d, pod).Build()
	s := Scaler{Client: c, Reader: deps.Uncached{Reader: c}, Job: "job"}
	p, err := s.Get(ctx, "a/kube")
	require.NoError(t, err)
	require.Equal(t, observed.ControlPlane{Name: "a/kube", WantsServers: true, Servers: 1, Ready: 1, Deployed: 1}, p.Observed)
	require.NoError(t, client.IgnoreNotFound(c.Delete(ctx, tcp)))
	p, err = s.Get(ctx, "a/kube")
	require.NoError(t, err)
	require.Nil(t, p)
}

func TestWhichRestoreCompletesAHalfRestoredControlPlane(t *testing.T) {
	for _, c := range []struct {
		unfinished []string // the Parts of the jobs that marked it
		part       string
		completes  bool
	}{
		{[]string{""}, "", true},
		{[]string{"shop"}, "", true},
		{[]string{"shop"}, "shop", true},
		{[]string{""}, "shop", false},
		{[]string{"blog"}, "shop", false},
		{[]string{"shop", ""}, "shop", false},
		{[]string{"", "shop"}, "shop", false},
	} {
		ctx := t.Context()
		k := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(tenantControlPlane(int64(2))).Build()
		get := func(s Scaler) *ControlPlane { p, err := s.Get(ctx, "a/kube"); require.NoError(t, err); return p }
		for _, part := range c.unfinished {
			failed := Scaler{Client: k, Reader: deps.Uncached{Reader: k}, Job: "failed", Part: part}
			require.NoError(t, failed.Pause(ctx, get(failed)))
			require.NoError(t, failed.MarkHalfRestored(ctx, get(failed)))
		}
		s := Scaler{Client: k, Reader: deps.Uncached{Reader: k}, Job: "job", Part: c.part, RestoredAll: true}
		require.Equal(t, c.completes, get(s).Observed.ScaledDownByJob, c)
		require.NoError(t, s.ScaleUp(ctx, get(s)))
		require.Equal(t, !c.completes, get(s).Observed.HalfRestored, c)
	}
}
