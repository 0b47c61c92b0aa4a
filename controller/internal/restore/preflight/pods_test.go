package preflight

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestAServingClusterIsNotReplacedIfANewMemberWouldStayPending(t *testing.T) {
	labels := map[string]string{etcdv1alpha2.LabelCluster: "etcd"}
	objects := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(&corev1.Pod{
		Namespace: "t", Name: "etcd-0", Labels: labels, OwnerReferences: []metav1.OwnerReference{
			{Kind: "EtcdMember", Name: "etcd-0", Controller: new(true)},
		},
		Spec: corev1.PodSpec{NodeName: "a"},
	})
	for _, name := range []string{"a", "b", "c"} {
		objects.WithObjects(&corev1.Node{
			Name: name, Labels: map[string]string{corev1.LabelHostname: name},
			Spec: corev1.NodeSpec{Unschedulable: name == "c"},
		})
	}
	checks := &Checks{Reader: deps.Uncached{Reader: objects.Build()}}
	cluster := &etcdv1alpha2.EtcdCluster{Namespace: "t", Name: "etcd"}
	require.NoError(t, checks.CheckNodes(t.Context(), cluster, 3), "members may share a node")

	cluster.Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{
			{TopologyKey: corev1.LabelHostname, LabelSelector: &metav1.LabelSelector{MatchLabels: labels}},
		},
	}}
	err := checks.CheckNodes(t.Context(), cluster, 3)
	require.ErrorContains(t, err, "only 2 of 3 new members could be scheduled")
	require.ErrorContains(t, err, `node "c" is cordoned`)
	require.NoError(t, checks.CheckNodes(t.Context(), cluster, 1), "a cluster without quorum is restored as far as possible")
}

func TestNewMembersHaveTheTolerationsOfTheSpecAndOfAdmission(t *testing.T) {
	ofSpec := corev1.Toleration{Key: "pool", Operator: corev1.TolerationOpExists}
	ofAdmission := corev1.Toleration{Key: "policy", Operator: corev1.TolerationOpExists}
	check := func(taint string, specified ...corev1.Toleration) error {
		member := &etcdv1alpha2.EtcdMember{Namespace: "t", Name: "etcd-0"}
		member.Spec.Tolerations = []corev1.Toleration{ofSpec}
		pod := &corev1.Pod{
			Namespace: "t", Name: member.Name, Labels: map[string]string{etcdv1alpha2.LabelCluster: "etcd"},
			OwnerReferences: []metav1.OwnerReference{{Kind: "EtcdMember", Name: member.Name, Controller: new(true)}},
			Spec:            corev1.PodSpec{NodeName: "a", Tolerations: []corev1.Toleration{ofSpec, ofAdmission}},
		}
		node := &corev1.Node{Name: "a"}
		node.Spec.Taints = []corev1.Taint{{Key: taint, Effect: corev1.TaintEffectNoSchedule}}
		objects := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(member, pod, node).Build()

		cluster := &etcdv1alpha2.EtcdCluster{Namespace: "t", Name: "etcd"}
		cluster.Spec.Tolerations = specified
		return (&Checks{Reader: deps.Uncached{Reader: objects}}).CheckNodes(t.Context(), cluster, 3)
	}

	require.ErrorContains(t, check("pool"), "only 0 of 3", "the toleration was removed from the spec")
	require.NoError(t, check("pool", ofSpec))
	require.NoError(t, check("policy"))
	require.NoError(t, check("new", corev1.Toleration{Key: "new", Operator: corev1.TolerationOpExists}))
}
