package preflight

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// fakeAdmission returns checks whose dry runs are refused for the Pods that refuses selects.
func fakeAdmission(refuses func(*corev1.Pod) bool) *Checks {
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithInterceptorFuncs(interceptor.Funcs{
		Create: func(_ context.Context, _ client.WithWatch, o client.Object, _ ...client.CreateOption) error {
			if pod, isPod := o.(*corev1.Pod); isPod && refuses(pod) {
				return apierrors.NewForbidden(corev1.Resource("pods"), o.GetName(), errors.New("denied"))
			}
			return nil
		},
	}).Build()
	return &Checks{Reader: deps.Uncached{Reader: c}, Writer: c}
}

func TestADryRunDoesNotBlockARestoreThatTakesNothingDown(t *testing.T) {
	checks := fakeAdmission(func(*corev1.Pod) bool { return true })
	require.True(t, IsRefusal(checks.CheckRecreation(t.Context(), ofClass("fast"), true, 0)))
	require.NoError(t, checks.CheckRecreation(t.Context(), ofClass("fast"), false, 0))
}

func TestADryRunLeavesThePriorityClassToAdmission(t *testing.T) {
	checks := fakeAdmission(func(p *corev1.Pod) bool { return p.Spec.PriorityClassName != "" })
	v, err := checks.dryRun(t.Context(), Limits{}, new(memberTemplate{priorityClass: "deleted"}.pod(etcdoperator.NewMember(ofClass("fast")))))
	require.NoError(t, err)
	require.Equal(t, admitted, v.outcome)
}

func TestAPodWithLessMemoryIsNotTakenForAnAdjustedOne(t *testing.T) {
	memory := func(amount string) corev1.ResourceRequirements {
		return corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(amount)}}
	}
	pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: etcdoperator.EtcdContainer, Resources: memory("1Gi")}}}}
	require.True(t, hasAtLeast(pod, memory("512Mi")))
	require.False(t, hasAtLeast(pod, memory("2Gi")))
}
