package pods

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// The Pod ran on node a, which is cordoned. Its peer runs on node b.
func TestUnschedulable(t *testing.T) {
	const zone = "zone"
	etcd := map[string]string{"app": "etcd"}
	peers := &metav1.LabelSelector{MatchLabels: etcd}
	spread := corev1.TopologySpreadConstraint{MaxSkew: 1, TopologyKey: zone, WhenUnsatisfiable: corev1.DoNotSchedule, LabelSelector: peers}
	taint := []corev1.Taint{{Key: "dedicated", Effect: corev1.TaintEffectNoSchedule}}
	for name, c := range map[string]struct {
		edit func(pod *corev1.PodSpec, b *corev1.Node)
		want string
	}{
		"another node is free": {func(*corev1.PodSpec, *corev1.Node) {}, ""},
		"a taint":              {func(_ *corev1.PodSpec, b *corev1.Node) { b.Spec.Taints = taint }, "has the taint dedicated:NoSchedule"},
		"a tolerated taint": {func(pod *corev1.PodSpec, b *corev1.Node) {
			b.Spec.Taints = taint
			pod.Tolerations = []corev1.Toleration{{Key: "dedicated"}}
		}, ""},
		"a node selector": {func(pod *corev1.PodSpec, _ *corev1.Node) { pod.NodeSelector = map[string]string{zone: "a"} }, "node affinity"},
		"too little memory": {func(pod *corev1.PodSpec, b *corev1.Node) {
			b.Status.Allocatable = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")}
			requests := corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("2Gi")}
			pod.Containers = []corev1.Container{{Resources: corev1.ResourceRequirements{Requests: requests}}}
		}, "has only 1Gi of allocatable memory"},
		"anti-affinity": {func(pod *corev1.PodSpec, _ *corev1.Node) {
			pod.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
				RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{TopologyKey: zone, LabelSelector: peers}},
			}}
		}, "anti-affinity on zone"},
		"a spread that counts the cordoned node": {func(pod *corev1.PodSpec, _ *corev1.Node) {
			pod.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{spread}
		}, "spread constraint on zone"},
		"a spread that ignores it": {func(pod *corev1.PodSpec, _ *corev1.Node) {
			pod.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{spread}
			pod.TopologySpreadConstraints[0].NodeTaintsPolicy = ptr.To(corev1.NodeInclusionPolicyHonor)
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			node := func(name string) corev1.Node {
				return corev1.Node{Name: name, Labels: map[string]string{zone: name}}
			}
			nodes := []corev1.Node{node("a"), node("b")}
			cordon := corev1.Taint{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}
			nodes[0].Spec = corev1.NodeSpec{Unschedulable: true, Taints: []corev1.Taint{cordon}}
			pod := &corev1.Pod{Labels: etcd}
			peer := &corev1.Pod{ObjectMeta: pod.ObjectMeta, Spec: corev1.PodSpec{NodeName: "b"}}
			c.edit(&pod.Spec, &nodes[1])
			why := Candidate{Pod: pod, Peers: []*corev1.Pod{peer}}.Unschedulable(nodes)
			if c.want == "" {
				require.Empty(t, why)
				return
			}
			require.Contains(t, why, `node "a" is cordoned, node "b" `)
			require.Contains(t, why, c.want)
		})
	}
}

func TestAnOldExitCodeIsNotReported(t *testing.T) {
	now := time.Now()
	runningFor := func(d time.Duration) *corev1.Pod {
		return &corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
			State:                corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(now.Add(-d))}},
			LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 137}},
		}}}}
	}
	require.Contains(t, Diagnose(runningFor(time.Second), now), "exit code 137")
	require.Empty(t, Diagnose(runningFor(time.Hour), now))
}

func TestANodeWithoutTheLabelOfOneSpreadCountsForNone(t *testing.T) {
	node := func(name string, labels map[string]string) corev1.Node {
		return corev1.Node{Name: name, Labels: labels}
	}
	nodes := []corev1.Node{
		node("a", map[string]string{"host": "a", "zone": "z"}),
		node("b", map[string]string{"host": "b"}),
	}
	pod := &corev1.Pod{Labels: map[string]string{"app": "etcd"}}
	for _, key := range []string{"host", "zone"} {
		pod.Spec.TopologySpreadConstraints = append(pod.Spec.TopologySpreadConstraints, corev1.TopologySpreadConstraint{
			MaxSkew:           1,
			TopologyKey:       key,
			WhenUnsatisfiable: corev1.DoNotSchedule,
			LabelSelector:     &metav1.LabelSelector{MatchLabels: pod.Labels},
		})
	}
	peer := &corev1.Pod{ObjectMeta: pod.ObjectMeta, Spec: corev1.PodSpec{NodeName: "a"}}

	require.Equal(t, "a", Candidate{Pod: pod, Peers: []*corev1.Pod{peer}}.FirstFit(nodes))
}

func TestASpreadCountsOnlyPodsWithTheSameValuesOfMatchLabelKeys(t *testing.T) {
	nodes := []corev1.Node{
		{Name: "a", Labels: map[string]string{"host": "a"}},
		{Name: "b", Labels: map[string]string{"host": "b"}},
	}
	pod := &corev1.Pod{Labels: map[string]string{"app": "etcd", "cluster": "one"}}
	pod.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{
		MaxSkew:           1,
		TopologyKey:       "host",
		WhenUnsatisfiable: corev1.DoNotSchedule,
		LabelSelector:     &metav1.LabelSelector{MatchLabels: map[string]string{"app": "etcd"}},
		MatchLabelKeys:    []string{"cluster"},
	}}
	peer := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "a"}}

	for cluster, want := range map[string]string{"one": "b", "other": "a"} {
		peer.Labels = map[string]string{"app": "etcd", "cluster": cluster}
		require.Equal(t, want, Candidate{Pod: pod, Peers: []*corev1.Pod{peer}}.FirstFit(nodes), cluster)
	}
}

func TestASpreadWithAnEmptySelectorCountsNoPods(t *testing.T) {
	nodes := []corev1.Node{
		{Name: "a", Labels: map[string]string{"host": "a"}},
		{Name: "b", Labels: map[string]string{"host": "b"}},
	}
	pod := &corev1.Pod{}
	pod.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{
		MaxSkew:           1,
		TopologyKey:       "host",
		WhenUnsatisfiable: corev1.DoNotSchedule,
		LabelSelector:     &metav1.LabelSelector{},
	}}
	peer := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "a"}}

	require.Equal(t, "a", Candidate{Pod: pod, Peers: []*corev1.Pod{peer}}.FirstFit(nodes))
}
