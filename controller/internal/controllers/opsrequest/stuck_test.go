package opsrequest

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

func onePer(topologyKey string) *corev1.Affinity {
	return &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{
			TopologyKey:   topologyKey,
			LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{etcdv1alpha2.LabelCluster: "etcd"}},
		}},
	}}
}

func onNodesWith(label, value string) *corev1.Affinity {
	has := corev1.NodeSelectorRequirement{Key: label, Operator: corev1.NodeSelectorOpIn, Values: []string{value}}
	return &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
			NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{has}}},
		},
	}}
}

func (s *fakeSite) scaleTo(replicas int32) {
	s.edit(func(spec *etcdv1alpha2.EtcdClusterSpec) { spec.Replicas = &replicas })
	s.settle()
}

func (s *fakeSite) setAffinity(affinity *corev1.Affinity) {
	s.edit(func(spec *etcdv1alpha2.EtcdClusterSpec) { spec.Affinity = affinity })
}

func (s *fakeSite) lowerMemory() {
	s.edit(func(spec *etcdv1alpha2.EtcdClusterSpec) { spec.Resources = limits("256Mi") })
}

func (s *fakeSite) lose(lost ...*corev1.Pod) {
	for _, pod := range lost {
		s.must(s.store.Delete(s.Context(), pod))
	}
	s.settle()
}

func (s *fakeSite) allowDowntime() {
	s.mayGoDown = true
	s.annotate(s.cluster(), opsv1alpha1.AnnotationAllowDowntime, "true")
}

// obstacle keeps members with 512Mi of memory from starting. The correction removes its affinity. If it has none, the
// correction lowers the memory.
type obstacle struct {
	affinity *corev1.Affinity
	raise    func(s *fakeSite, replicas int32)
}

const thirdMembersNode = "node2"

var obstacles = map[string]obstacle{
	"resources": {raise: func(s *fakeSite, _ int32) {
		s.editNodes(func(node *corev1.Node) { node.Status.Allocatable = limits("300Mi").Limits })
	}},
	"quota":      {raise: func(s *fakeSite, replicas int32) { s.setQuota(replicas * 350) }},
	"LimitRange": {raise: func(s *fakeSite, _ int32) { s.setLimitRange("300Mi") }},
	"node affinity": {
		affinity: onNodesWith(corev1.LabelTopologyZone, "a"),
		raise: func(s *fakeSite, _ int32) {
			s.editNodes(func(node *corev1.Node) { node.Labels[corev1.LabelTopologyZone] = "b" })
		},
	},
	"anti-affinity": {
		affinity: onePer(hostname),
		raise:    func(s *fakeSite, _ int32) { s.cordon(thirdMembersNode, true) },
	},
}

func TestEachCorrectionEndsWithAHealthyEtcd(t *testing.T) {
	for name, obstacle := range obstacles {
		for when, c := range map[string]struct {
			before, after int32
			lostPods      int
		}{
			"install of 1":  {after: 1},
			"install of 3":  {after: 3},
			"scale-up of 1": {before: 1, after: 3},
			"scale-up of 3": {before: 3, after: 5},
			"1 of 1 lost":   {before: 1, after: 1, lostPods: 1},
			"1 of 3 lost":   {before: 3, after: 3, lostPods: 1},
			"3 of 3 lost":   {before: 3, after: 3, lostPods: 3},
		} {
			if name == "anti-affinity" && c.after == 1 {
				continue // A single member repels no other.
			}
			for _, policy := range []string{opsv1alpha1.ChangesAutomatic, opsv1alpha1.ChangesManual} {
				t.Run(name+"/"+when+"/"+policy, func(t *testing.T) {
					t.Parallel()
					s := newFakeSite(t, policy)
					s.setAffinity(obstacle.affinity)
					s.scaleTo(c.before)
					obstacle.raise(s, c.after)
					s.scaleTo(c.after)
					all := s.pods()
					s.lose(all[len(all)-c.lostPods:]...)
					require.False(t, s.healthy(), "the obstacle has no effect")

					s.correct(obstacle)
					s.followAdvice(c.lostPods > 0)

					require.True(t, s.healthy(), s.messages())
					require.NotRegexp(t, "(Failed|Progressing|Pending):", s.messages())
					require.Empty(t, s.removed, "a member has lost its volume")
				})
			}
		}
	}
}

// correct edits the spec, and approves or creates the request that rolls it out.
func (s *fakeSite) correct(o obstacle) {
	if o.affinity == nil {
		s.lowerMemory()
	} else {
		s.setAffinity(nil)
	}
	s.settle()
	if o.affinity != nil && !s.healthy() {
		s.request("restart", opsv1alpha1.Restart)
	}
	s.approveAll()
}

func (s *fakeSite) approveAll() {
	for _, r := range s.requests() {
		if r.AwaitsApproval() {
			s.annotate(&r, opsv1alpha1.AnnotationApproved, "true")
		}
	}
	s.settle()
}

// followAdvice does what the requests' messages say. Only a voter that is down may need more than the etcd's own values,
// because no request takes a second voter down for it.
func (s *fakeSite) followAdvice(voterIsDown bool) {
	advice := s.messages()
	switch {
	case s.healthy():
		return
	case strings.Contains(advice, "ops restart --allow-downtime"):
		s.mayGoDown = true
		s.request("second", opsv1alpha1.Restart, func(spec *opsv1alpha1.EtcdOpsRequestSpec) { spec.AllowDowntime = true })
	case strings.Contains(advice, "allowDowntime: true"):
		s.allowDowntime()
	case voterIsDown && strings.Contains(advice, `ResourceQuota "pool"`):
		s.setQuota(2048)
	case voterIsDown && regexp.MustCompile(`uncordon|Bring member \S+ back`).MatchString(advice):
		s.cordon(thirdMembersNode, false)
	}
	s.Log(advice)
	s.settle()
	s.approveAll()
}

// withOneOfThreeRunning returns an install whose first member has a local volume, and repels the second.
func withOneOfThreeRunning(t *testing.T) *fakeSite {
	s := newFakeSite(t, opsv1alpha1.ChangesAutomatic)
	s.setAffinity(onePer(corev1.LabelTopologyZone))
	s.scaleTo(3)
	s.pin(affected)
	s.allowDowntime()
	return s
}

func TestTheOnlyRunningMemberIsRestartedOnlyIfThatHelps(t *testing.T) {
	s := withOneOfThreeRunning(t)
	s.request("restart", opsv1alpha1.Restart)
	s.settle()
	require.Zero(t, s.disrupted, "the rule is still in the spec")

	s.setAffinity(nil)
	s.settle()
	require.Contains(t, s.messages(), "Restart Successful")
}

func TestARepelledMemberStartsAlthoughTheSchedulerDoesNotRetry(t *testing.T) {
	s := withOneOfThreeRunning(t)
	s.noRetries = true

	s.setAffinity(nil)
	s.request("restart", opsv1alpha1.Restart)
	s.settle()

	require.Contains(t, s.messages(), "Restart Successful")
	require.True(t, s.healthy())
}

func TestAWaitingMemberCannotTakeTheNodeOfTheOnlyCopy(t *testing.T) {
	s := withOneOfThreeRunning(t)
	s.setAffinity(onePer(hostname))
	s.request("restart", opsv1alpha1.Restart)
	s.settle()
	require.Zero(t, s.disrupted)
	require.Contains(t, s.messages(), "Lower replicas to 1")

	s.scaleTo(1)
	s.scaleTo(3)
	require.True(t, s.healthy(), s.messages())
}

func TestADrainedMemberKeepsAnAffinityThatReachesItsVolume(t *testing.T) {
	s := withDrainedMember(t)

	s.setAffinity(onNodesWith(hostname, "node2"))
	s.request("restart", opsv1alpha1.Restart)
	s.settle()
	s.cordon("node1", false)
	s.settle()

	require.True(t, s.healthy(), s.messages())
}

// withDrainedMember returns three members, of which the first waits for the cordoned node of its volume.
func withDrainedMember(t *testing.T) *fakeSite {
	s := newFakeSite(t, opsv1alpha1.ChangesAutomatic)
	s.scaleTo(3)
	s.pin(affected)
	s.cordon("node1", true)
	s.lose(s.pod(affected))
	return s
}

func TestADrainedMemberDoesNotBlockTheRepairOfEndedPods(t *testing.T) {
	s := withDrainedMember(t)
	s.mayGoDown = true
	for _, pod := range s.pods()[1:] {
		pod.Status = corev1.PodStatus{Phase: corev1.PodFailed}
		s.must(s.tracker.Update(corev1.SchemeGroupVersion.WithResource("pods"), pod, tenant))
	}
	s.request("restart", opsv1alpha1.Restart, func(spec *opsv1alpha1.EtcdOpsRequestSpec) { spec.Apply = opsv1alpha1.ApplyAlways })
	s.settle()

	for _, pod := range s.pods()[1:] {
		require.NotEqual(t, corev1.PodFailed, pod.Status.Phase, s.messages())
	}
}

func TestADrainedMemberDoesNotBlockTheRepairOfAStuckOne(t *testing.T) {
	s := withDrainedMember(t)
	second := s.pods()[1]
	obstacles["resources"].raise(s, 3)
	s.lose(second)

	s.lowerMemory()
	s.settle()

	require.True(t, s.ready(second.Name), s.messages())
}

func TestARuleAgainstOtherTenantsBlocksNoRestart(t *testing.T) {
	s := newFakeSite(t, opsv1alpha1.ChangesAutomatic)
	s.scaleTo(3)
	affinity := onePer(corev1.LabelTopologyZone)
	term := &affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0]
	term.NamespaceSelector = &metav1.LabelSelector{}
	term.MismatchLabelKeys = []string{etcdv1alpha2.LabelCluster}
	s.setAffinity(affinity)

	s.request("restart", opsv1alpha1.Restart)
	s.settle()

	require.Contains(t, s.messages(), "Restart Successful")
}

func TestAWaitingMemberCannotTakeTheMemoryOfTheOnlyCopy(t *testing.T) {
	s := withOneOfThreeRunning(t)
	s.editNodes(func(node *corev1.Node) { node.Status.Allocatable = limits("800Mi").Limits })
	s.setAffinity(nil)
	s.request("restart", opsv1alpha1.Restart)
	s.settle()

	require.Zero(t, s.disrupted)
	require.Contains(t, s.messages(), "Lower replicas to 1")
}

func TestASlowMemberIsNotRolledBackToValuesThatCannotStart(t *testing.T) {
	s := withOneOfThreeRunning(t)
	s.refusesPod = func(m *etcdv1alpha2.EtcdMember) bool { return m.Name == affected }
	s.setAffinity(nil)
	s.request("restart", opsv1alpha1.Restart)
	s.settle()
	s.now = s.now.Add(defaultTimeout)
	s.settle()

	s.refusesPod = s.refuses
	s.settle()

	require.True(t, s.healthy(), s.messages())
	require.Contains(t, s.messages(), "was not rolled back")
}

func TestAStuckMemberMayAskForAPoolWithoutNodes(t *testing.T) {
	s := withDrainedMember(t)
	networkVolume := &corev1.PersistentVolume{Name: "node1"}
	s.must(s.store.Delete(s.Context(), networkVolume))
	s.must(s.store.Create(s.Context(), networkVolume))

	s.setAffinity(onNodesWith("pool", "autoscaled"))
	s.settle()

	require.Equal(t, s.cluster().Spec.Affinity, s.pod(affected).Spec.Affinity)
}

func TestAMemberKeepsItsAffinityWhileItsNodeIsReinstalled(t *testing.T) {
	s := withDrainedMember(t)
	node := s.node("node1")
	s.must(s.store.Delete(s.Context(), node))

	s.setAffinity(onNodesWith(hostname, "node2"))
	s.settle()
	node.ResourceVersion = ""
	node.Spec.Unschedulable = false
	s.must(s.store.Create(s.Context(), node))
	s.settle()

	require.True(t, s.healthy(), s.messages())
}

func withOneMember(t *testing.T) *fakeSite {
	s := newFakeSite(t, opsv1alpha1.ChangesAutomatic)
	s.scaleTo(1)
	s.pin(affected)
	return s
}

func (s *fakeSite) loseThePodUnderALimitRange() {
	s.setLimitRange("300Mi")
	s.lose(s.pod(affected))
}

func TestAMemberWithoutAPodKeepsAnAffinityThatReachesItsVolume(t *testing.T) {
	s := withOneMember(t)
	s.maxMemory = 1 // There is no such LimitRange, so the checks expect the next Pod to be admitted.
	s.lose(s.pod(affected))

	s.setAffinity(onNodesWith(hostname, "node2"))
	s.request("restart", opsv1alpha1.Restart)
	s.settle()

	require.Nil(t, s.members()[0].Spec.Affinity)
	require.Contains(t, s.messages(), "does not match the node affinity")
}

func TestACorrectionOvertakesARequestThatWaitsForTheMember(t *testing.T) {
	s := withOneMember(t)
	s.allowDowntime()
	s.loseThePodUnderALimitRange()
	s.request("restart", opsv1alpha1.Restart)
	s.settle()

	s.lowerMemory()
	s.settle()

	require.Contains(t, s.messages(), "VerticalScaling Successful")
	require.True(t, s.healthy(), s.messages())
}

func TestADenialForDowntimeEndsOnceTheOnlyMemberIsStuck(t *testing.T) {
	s := withOneMember(t)
	s.lowerMemory()
	s.settle()
	require.Contains(t, s.messages(), "VerticalScaling Denied")

	s.now = s.now.Add(time.Minute)
	s.loseThePodUnderALimitRange()

	require.True(t, s.healthy(), s.messages())
}

func TestAnEditThatWaitedForTheOnlyMemberStillNeedsAllowDowntime(t *testing.T) {
	s := withOneMember(t)
	s.cordon("node1", true)
	s.lose(s.pod(affected))
	s.edit(func(spec *etcdv1alpha2.EtcdClusterSpec) { spec.Resources = limits("1Gi") })
	s.settle()
	require.Contains(t, s.messages(), "VerticalScaling Pending", "a denial would be retried again and again")

	s.cordon("node1", false)
	s.settle()

	require.Contains(t, s.messages(), "VerticalScaling Denied")
	require.Zero(t, s.disrupted)
}

// withRestartBehindAScaleUp returns a site whose only voter repels the member that a HorizontalScaling waits for.
func withRestartBehindAScaleUp(t *testing.T) *fakeSite {
	s := newFakeSite(t, opsv1alpha1.ChangesAutomatic)
	s.setAffinity(onePer(corev1.LabelTopologyZone))
	s.scaleTo(1)
	s.allowDowntime()
	s.request("grow", opsv1alpha1.HorizontalScaling, toReplicas(3))
	s.settle()
	s.request("restart", opsv1alpha1.Restart)
	s.settle()
	require.Contains(t, s.messages(), "is first in the queue", "the rule is still in the spec")
	return s
}

func TestARestartOvertakesTheScaleUpThatNeedsIt(t *testing.T) {
	s := withRestartBehindAScaleUp(t)

	s.setAffinity(nil)
	s.settle()

	require.Contains(t, s.messages(), "Restart Successful")
	require.Contains(t, s.messages(), "HorizontalScaling Successful")
}

func TestAnOvertakenScaleUpLeavesTheLockToTheRestart(t *testing.T) {
	s := withRestartBehindAScaleUp(t)
	s.maxMemory = 1 // The restarted member gets no Pod, so both requests release the lock.
	s.setAffinity(nil)
	s.settle()

	s.maxMemory = 0
	s.neverStarts = func(*corev1.Pod) bool { return true }
	s.settle()

	etcdLock, err := s.controller.Locks.Get(t.Context(), tenant, "etcd")
	require.NoError(t, err)
	require.NotNil(t, etcdLock.Holder, s.messages())
	require.Equal(t, "restart", etcdLock.Holder.Name, "it may have to roll the member back")
}

func TestAMemberThatUsesUpTheQuotaOfAWaitingOneIsEvicted(t *testing.T) {
	s := newFakeSite(t, opsv1alpha1.ChangesAutomatic)
	s.answerDryRuns()
	s.allowDowntime()
	s.setQuota(1100)
	s.edit(func(spec *etcdv1alpha2.EtcdClusterSpec) { spec.Resources = limits("1Gi") })
	s.scaleTo(3)

	s.lowerMemory()
	s.settle()

	require.True(t, s.healthy(), s.messages())
}

func TestACorrectionOvertakesAnEditThatWaitsForTheMember(t *testing.T) {
	for name, edit := range map[string]func(*etcdv1alpha2.EtcdClusterSpec){
		"resources":     func(spec *etcdv1alpha2.EtcdClusterSpec) { spec.Resources = limits("1Gi") },
		"minor version": func(spec *etcdv1alpha2.EtcdClusterSpec) { spec.Version = "3.7.0" },
	} {
		t.Run(name, func(t *testing.T) {
			s := withOneMember(t)
			s.loseThePodUnderALimitRange()
			s.edit(edit)
			s.settle()

			s.lowerMemory()
			s.settle()

			require.True(t, s.healthy(), s.messages())
		})
	}
}

// An upgrade of the chart adds a label to the selector of such a rule.
func TestANarrowedAntiAffinityRestartsNoMember(t *testing.T) {
	s := newFakeSite(t, opsv1alpha1.ChangesAutomatic)
	affinity := onePer(hostname)
	s.setAffinity(affinity)
	s.scaleTo(3)
	require.True(t, s.healthy())
	membersBefore := s.members()
	podsBefore := s.pods()

	rule := affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0]
	rule.LabelSelector.MatchLabels["app.kubernetes.io/name"] = "etcd"
	s.setAffinity(affinity)
	s.settle()

	require.Empty(t, s.requests())
	require.Equal(t, membersBefore, s.members())
	require.Equal(t, podsBefore, s.pods())
}

func TestARestartOvertakesAScaleUpOfThreeWithoutDowntime(t *testing.T) {
	s := newFakeSite(t, opsv1alpha1.ChangesAutomatic)
	s.setAffinity(onePer(hostname))
	s.scaleTo(3)
	s.request("grow", opsv1alpha1.HorizontalScaling, toReplicas(7))
	s.settle()

	s.setAffinity(nil)
	s.request("restart", opsv1alpha1.Restart)
	s.settle()

	require.Contains(t, s.messages(), "Restart Successful")
	require.Contains(t, s.messages(), "HorizontalScaling Successful")
}

func TestAnOvertakingRestartSurvivesAKillAfterEachWrite(t *testing.T) {
	s := withRestartBehindAScaleUp(t)
	s.afterWrite = func(write int) { s.killAt = write }

	s.setAffinity(nil)
	s.settle()

	require.Contains(t, s.messages(), "Restart Successful")
	require.Contains(t, s.messages(), "HorizontalScaling Successful")
}

func TestARepairSparesAnOnlyMemberThatHasStartedMeanwhile(t *testing.T) {
	s := withOneMember(t)
	obstacles["resources"].raise(s, 1)
	s.lose(s.pod(affected))
	waitingPod := s.pod(affected)
	s.afterWrite = func(int) {
		if restartBegan := s.members()[0].Annotations[opsv1alpha1.AnnotationUnderWay] != ""; restartBegan {
			s.editNodes(func(node *corev1.Node) { node.Status.Allocatable = limits("4Gi").Limits })
		}
	}

	s.lowerMemory()
	s.settle()

	require.True(t, s.healthy(), s.messages())
	require.Equal(t, waitingPod.UID, s.pod(affected).UID)
	require.Contains(t, s.messages(), "allowDowntime: true")

	s.allowDowntime()
	s.settle()
	require.Contains(t, s.messages(), "VerticalScaling Successful")
}
