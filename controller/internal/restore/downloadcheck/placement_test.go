package downloadcheck

import (
	"context"
	"errors"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

const vpcAnnotation = "sdn.cozystack.io/vpc"

func podFor(t *testing.T, checker *Checker, target Target) *corev1.Pod {
	t.Helper()
	result, err := checker.Start(t.Context(), target)
	require.NoError(t, err)
	require.Nil(t, result)
	pod, err := checker.Pod(t.Context(), "a", "1")
	require.NoError(t, err)
	return pod
}

func annotatedTarget(annotations map[string]string) Target {
	target := newTarget()
	target.Cluster.Spec.AdditionalMetadata = &etcdv1alpha2.AdditionalMetadata{Annotations: annotations}
	return target
}

func TestThePodHasEachFieldOfThePlacementButTheSpread(t *testing.T) {
	placement := etcdv1alpha2.Placement{
		Affinity:                  &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{}},
		TopologySpreadConstraints: []corev1.TopologySpreadConstraint{{MaxSkew: 1}},
		Tolerations:               []corev1.Toleration{{Key: "pool", Value: "etcd"}},
		ImagePullSecrets:          []corev1.LocalObjectReference{{Name: "registry"}},
	}
	for field, value := range reflect.ValueOf(placement).Fields() {
		require.False(t, value.IsZero(), "decide whether the check's Pod gets %s", field.Name)
	}
	target := newTarget()
	target.Cluster.Spec.Placement = placement
	placement.TopologySpreadConstraints = nil

	for name, checker := range map[string]*Checker{
		"admitted": checkerWithMemberAdmission(func(*corev1.Pod) error { return nil }),
		"rejected": newChecker(),
	} {
		require.Equal(t, placement, etcdv1alpha2.PlacementOf(&podFor(t, checker, target).Spec), name)
	}
}

func TestThePodJoinsTheNetworkOfTheMembers(t *testing.T) {
	target := annotatedTarget(map[string]string{
		vpcAnnotation:                  "blue",
		"network.example.com/name":     "storage",
		"ovn.kubernetes.io/ip_address": "10.0.0.7",
		"linkerd.io/inject":            "enabled",
	})
	require.Equal(t, map[string]string{
		vpcAnnotation:              "blue",
		"network.example.com/name": "storage",
		"linkerd.io/inject":        "disabled",
	}, podFor(t, newChecker(), target).Annotations)
}

func TestThePodRunsWhereAPolicyPutsTheMembers(t *testing.T) {
	const multus = "k8s.v1.cni.cncf.io/networks"
	tolerations := []corev1.Toleration{{Key: "pool", Value: "etcd"}}
	checker := checkerWithMemberAdmission(func(member *corev1.Pod) error {
		metav1.SetMetaDataAnnotation(&member.ObjectMeta, multus, "storage")
		member.Labels["egress"] = "none"
		member.Spec.Tolerations = tolerations
		member.Spec.NodeSelector = map[string]string{"pool": "etcd"}
		return nil
	})

	pod := startPod(t, checker)
	require.Equal(t, "storage", pod.Annotations[multus])
	require.Equal(t, "none", pod.Labels["egress"])
	require.Equal(t, tolerations, pod.Spec.Tolerations)
	require.Equal(t, map[string]string{"pool": "etcd"}, pod.Spec.NodeSelector)
}

func TestARefusedAnnotationIsLeftOutUnlessItSelectsANetwork(t *testing.T) {
	const sidecar = "sidecar.example.com/inject"
	refusing := func(annotation string) *Checker {
		create := func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if o.GetAnnotations()[annotation] != "" {
				return apierrors.NewForbidden(corev1.Resource("pods"), o.GetName(), errors.New("not allowed"))
			}
			return c.Create(ctx, o, opts...)
		}
		checker := newChecker()
		checker.Client = interceptor.NewClient(checker.Client.(client.WithWatch), interceptor.Funcs{Create: create})
		return checker
	}
	target := annotatedTarget(map[string]string{vpcAnnotation: "blue", sidecar: "true"})

	require.Equal(t, "blue", podFor(t, refusing(sidecar), target).Annotations[vpcAnnotation])

	result, err := refusing(vpcAnnotation).Start(t.Context(), target)
	require.NoError(t, err)
	require.NotNil(t, result)
	require.Contains(t, result.Cause, "not allowed")
}
