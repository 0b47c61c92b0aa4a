package opsrequest

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

func (s *fakeSite) updateVersion() {
	s.edit(func(spec *etcdv1alpha2.EtcdClusterSpec) { spec.Version = "3.6.18" })
	s.settle()
}

func (s *fakeSite) setPodLabel(name string) {
	s.edit(func(spec *etcdv1alpha2.EtcdClusterSpec) {
		spec.AdditionalMetadata = &etcdv1alpha2.AdditionalMetadata{Labels: map[string]string{name: "set"}}
	})
	s.settle()
}

func (s *fakeSite) updatePod(pod *corev1.Pod) {
	s.must(s.tracker.Update(corev1.SchemeGroupVersion.WithResource("pods"), pod, tenant))
}

// spreadLabels select the Pods that a spread constraint counts.
var spreadLabels = map[string]string{etcdv1alpha2.LabelCluster: "etcd"}

// addOtherPod adds a Pod that is no member, and that the spread constraint counts.
func (s *fakeSite) addOtherPod(name, node string) {
	other := &corev1.Pod{Namespace: tenant, Name: name, Labels: spreadLabels}
	other.Spec.NodeName = node
	s.must(s.store.Create(s.Context(), other))
}

// withUnevenSpread returns three members with a hard spread. The third node came later, so the leader and a
// follower share the first.
func withUnevenSpread(t *testing.T) (s *fakeSite, sharing []string) {
	s = newFakeSite(t, opsv1alpha1.ChangesAutomatic)
	s.edit(func(spec *etcdv1alpha2.EtcdClusterSpec) {
		spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{
			MaxSkew:           1,
			TopologyKey:       hostname,
			WhenUnsatisfiable: corev1.DoNotSchedule,
			LabelSelector:     &metav1.LabelSelector{MatchLabels: spreadLabels},
		}}
	})
	s.scaleTo(3)
	for _, pod := range s.pods() {
		if pod.Spec.NodeName == "node3" {
			pod.Spec.NodeName = "node1"
			s.updatePod(pod)
		}
		if pod.Spec.NodeName == "node1" {
			sharing = append(sharing, pod.Name)
		}
	}
	require.Len(t, sharing, 2)
	return s, sharing
}

func TestAnUpdateStrandsNoMemberThatAnUnchangedSpreadExcludes(t *testing.T) {
	s, sharing := withUnevenSpread(t)
	s.pin(sharing...)

	s.updateVersion()

	require.Zero(t, s.disrupted, s.messages())
	require.Contains(t, s.messages(), "topology spread constraint")
	require.Contains(t, s.messages(), "ops replace-member "+sharing[1]+" -n "+tenant)

	s.request("move", opsv1alpha1.ReplaceMember, func(spec *opsv1alpha1.EtcdOpsRequestSpec) { spec.Member = sharing[1] })
	s.settle()

	require.Contains(t, s.messages(), "UpdateVersion Successful")
	require.True(t, s.healthy(), s.messages())
}

func TestAnUpdateStrandsNoMemberThatOtherPodsCrowdOut(t *testing.T) {
	s, _ := withUnevenSpread(t)
	for _, pod := range s.pods() {
		s.pin(pod.Name)
	}
	s.addOtherPod("evens-out", "node3")
	s.addOtherPod("first", "node2")
	s.addOtherPod("second", "node2")

	s.updateVersion()

	require.Zero(t, s.disrupted, s.messages())
	require.Contains(t, s.messages(), `node "node2" is excluded by the topology spread constraint`)
}

func TestAnUnevenSpreadBlocksNoUpdateThatCanFinish(t *testing.T) {
	for name, arrange := range map[string]func(s *fakeSite, sharing []string){
		"all volumes can move": func(*fakeSite, []string) {},
		"the follower moves":   func(s *fakeSite, sharing []string) { s.pin(sharing[0]) },
		"another Pod evens it out": func(s *fakeSite, sharing []string) {
			s.pin(sharing...)
			s.addOtherPod("other", "node3")
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, sharing := withUnevenSpread(t)
			arrange(s, sharing)

			s.updateVersion()

			require.Contains(t, s.messages(), "UpdateVersion Successful")
		})
	}
}

func TestAMemberWhosePodIsRefusedGetsTheRequiredLabel(t *testing.T) {
	for policy, wantStarted := range map[string]bool{
		opsv1alpha1.ChangesAutomatic: true,
		opsv1alpha1.ChangesManual:    false,
		opsv1alpha1.ChangesOff:       false,
	} {
		t.Run(policy, func(t *testing.T) {
			s := newFakeSite(t, policy)
			s.scaleTo(1)
			s.requiredLabel = "team"
			s.lose(s.pod(affected))

			s.setPodLabel("other")
			require.Nil(t, s.members()[0].Spec.AdditionalMetadata, "that label does not help")

			s.setPodLabel("team")
			require.Equal(t, wantStarted, s.healthy())

			if !wantStarted {
				s.request("restart", opsv1alpha1.Restart)
				s.settle()
				require.True(t, s.healthy(), s.messages())
			}
		})
	}
}

func TestANewVersionRepairsAMemberThatLacksItsImage(t *testing.T) {
	s := withOneMember(t)
	pod := s.pod(affected)
	pod.Status.Phase = corev1.PodPending
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
		Name:  "etcd",
		State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}},
	}}
	s.updatePod(pod)
	s.settle()
	require.False(t, s.healthy())

	s.updateVersion()

	require.Contains(t, s.messages(), "UpdateVersion Successful")
}

func TestLowerResourcesReachAPendingMemberBeforeANodeExists(t *testing.T) {
	s := newFakeSite(t, opsv1alpha1.ChangesAutomatic)
	s.scaleTo(1)
	s.editNodes(func(node *corev1.Node) { node.Status.Allocatable = limits("100Mi").Limits })
	s.lose(s.pod(affected))

	s.lowerMemory()
	s.settle()

	// A cluster autoscaler acts only on a Pod that its nodes could run.
	require.Equal(t, "256Mi", s.pod(affected).Spec.Containers[0].Resources.Limits.Memory().String(), s.messages())
	s.editNodes(func(node *corev1.Node) { node.Status.Allocatable = limits("300Mi").Limits })
	s.settle()
	require.Contains(t, s.messages(), "VerticalScaling Successful")
}

func TestAnEditWaitsForTheNodeOfADrainedMember(t *testing.T) {
	s := withDrainedMember(t)

	s.lowerMemory()
	s.settle()

	require.Zero(t, s.disrupted)
	require.Contains(t, s.messages(), "VerticalScaling Pending")
}

func TestARestartRollsOutTolerations(t *testing.T) {
	s := newFakeSite(t, opsv1alpha1.ChangesAutomatic)
	s.scaleTo(3)
	tolerations := []corev1.Toleration{{Key: "pool", Value: "etcd"}}
	s.edit(func(spec *etcdv1alpha2.EtcdClusterSpec) { spec.Tolerations = tolerations })

	s.request("restart", opsv1alpha1.Restart)
	s.settle()

	require.True(t, s.healthy(), s.messages())
	for _, pod := range s.pods() {
		require.Equal(t, tolerations, pod.Spec.Tolerations, pod.Name)
	}
}
